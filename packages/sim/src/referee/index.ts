/**
 * Connects a simulation with `excuses/`. It records what that table needs to know besides the faults, follows each
 * client's connection, and passes every error and disconnect to `judge`.
 *
 * Invariants
 * - It only observes: it schedules no event and draws no random number.
 * - An error is judged on its connection, so that no client can accept one that lacks its evidence.
 */
export { Conversation } from "./conversation.ts";
export { Referee } from "./referee.ts";
export { commandOf, textOf } from "./words.ts";
