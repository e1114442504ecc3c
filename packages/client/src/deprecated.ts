/** Earlier names of public types. They stay exported so that existing programs keep compiling. */
import type { TtlOptions } from "./arguments.ts";
import type { CommandResult, ResultHandler } from "./connection.ts";

/** @deprecated Use {@link CommandResult}. */
export type Answer = CommandResult;

/** @deprecated Use {@link ResultHandler}. */
export type AnswerHandler = ResultHandler;

/** @deprecated Use {@link TtlOptions}. */
export type Ending = TtlOptions;
