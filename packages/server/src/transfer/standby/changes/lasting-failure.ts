import { SherdError } from "../../../core/base/index.ts";

/** The follower would fail in the same way at each start, until an operator has removed the cause. */
export class LastingFailure extends SherdError {}
