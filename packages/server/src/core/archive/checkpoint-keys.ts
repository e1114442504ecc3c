/** The prefix of the keys in which the transfer commands keep their checkpoints in a target. */
export const CHECKPOINT_PREFIX = "sherd-copy:checkpoint:";

/** Every transaction of a standby's follower watches this key of database 0 (docs/formats/standby.md). */
export const STANDBY_CHECKPOINT_KEY: string = `${CHECKPOINT_PREFIX}standby`;
