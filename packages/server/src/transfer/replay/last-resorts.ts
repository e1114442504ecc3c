/* The steps that delete a target's data. An error offers one only as its `lastResort`. */

/** For `sherd restore --follow`. */
export const RELOAD_STANDBY =
  "if the archive has all that you need, `sherd restore ARCHIVE --follow --start-over` deletes all keys, functions and indexes of the target, and loads it again.";

/** For `sherd copy --follow`. */
export const COPY_AGAIN =
  "if the source has all that you need, --follow --start-over deletes all keys of the target, and copies the source again.";

/** For an import of an append-only file. */
export const IMPORT_AGAIN =
  "FLUSHALL deletes all keys in all databases of the target, and lets the import begin again.";

/** For a refusal of `--start-over` itself. */
export const FORCE_START_OVER = "--force deletes the target's keys nevertheless, although they may be the only copy.";
