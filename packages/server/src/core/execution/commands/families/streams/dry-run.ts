import { compareBytes, EMPTY_BYTES, latin1 } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err, quoted } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { checkClaim } from "./claiming.ts";
import { BUSY, lastDeliveredId } from "./group-commands.ts";
import { type EntryId, ID_ZERO, isZero, parseAnyId, parseId } from "./id.ts";
import { type TrimPolicy, trimOptions } from "./trimming.ts";
import { addOptions, checkLastId, idFor, NO_SUCH_KEY, setIdOptions } from "./writing.ts";

type Args = readonly Uint8Array[];

/** A node accepts these forms of XCLAIM, but they claim nothing, so the pending entry would be lost. */
const NOT_FORCED = err("it claims nothing, because it lacks FORCE");
const NO_ENTRY = err("it claims nothing, because the stream has no such entry");

/**
 * Finds the error that a node would return to the commands that build a new stream. It keeps the ids at the stream's
 * end and the names of its groups, but no entries. Where it cannot know whether an entry is gone, it assumes that the
 * entry is still there, which can only make it refuse more.
 */
export class StreamDryRun {
  readonly #nowMs: number;
  readonly #groups: Set<string> = new Set();
  readonly #stream = { lastId: ID_ZERO, maxDeletedId: ID_ZERO, lastExistingId: ID_ZERO, entries: { count: 0 } };
  #exists = false;
  #hasPending = false;
  /** The id of the entry before the last one, or a greater id. */
  #previousId: EntryId = ID_ZERO;

  /** `nowMs` is the time for ids that XADD generates. */
  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  /** Takes XADD, XTRIM, XDEL, XSETID, XCLAIM or XGROUP, with arguments that have passed `validateCommand`. */
  run(name: string, args: Args): Reply | undefined {
    try {
      if (name === "xadd") this.#add(args);
      else if (name === "xtrim") this.#trim(trimOptions(args, false).trimming);
      else if (name === "xdel") for (const text of args.slice(1)) this.#delete(parseId(text));
      else if (name === "xsetid") this.#setId(args);
      else if (name === "xclaim") this.#claim(args);
      else this.#changeGroup(word(arg(args, 0)), args);
      return undefined;
    } catch (error) {
      if (error instanceof ReplyError) return error.reply;
      throw error;
    }
  }

  #add(args: Args): void {
    const { id, mustExist, trimming } = addOptions(args);
    if (mustExist && !this.#exists) return;
    const stream = this.#stream;
    stream.lastId = idFor(stream, id, this.#nowMs);
    this.#previousId = stream.lastExistingId;
    stream.lastExistingId = stream.lastId;
    stream.entries.count += 1;
    this.#exists = true;
    this.#trim(trimming);
  }

  #trim(trimming: TrimPolicy | undefined): void {
    if (trimming === undefined || trimming.isApproximate || trimming.policy === "acked") return;
    const [{ threshold }, { entries, lastExistingId }] = [trimming, this.#stream];
    if (typeof threshold === "number") entries.count = Math.min(entries.count, threshold);
    else if (compareBytes(threshold, lastExistingId) > 0) entries.count = 0;
  }

  #delete(id: EntryId): void {
    const stream = this.#stream;
    if (stream.entries.count === 0) return;
    if (compareBytes(id, stream.maxDeletedId) > 0) stream.maxDeletedId = id;
    if (compareBytes(id, stream.lastExistingId) !== 0) return;
    stream.entries.count -= 1;
    stream.lastExistingId = this.#previousId;
  }

  #setId(args: Args): void {
    const options = setIdOptions(args);
    if (!this.#exists) throw new ReplyError(NO_SUCH_KEY);
    checkLastId(this.#stream, options);
    this.#stream.lastId = options.id;
    if (!isZero(options.maxDeletedId)) this.#stream.maxDeletedId = options.maxDeletedId;
  }

  #claim(args: Args): void {
    this.#mustHaveGroup(arg(args, 1));
    const { ids, isForced } = checkClaim(args);
    this.#hasPending ||= isForced;
    if (!this.#hasPending) throw new ReplyError(NOT_FORCED);
    if (ids.length === 0 || ids.some((id) => this.#lacks(id))) throw new ReplyError(NO_ENTRY);
  }

  /** True if the stream certainly has no such entry. An export claims each entry right after it has added it. */
  #lacks(id: EntryId): boolean {
    const order = compareBytes(id, this.#stream.lastExistingId);
    return this.#stream.entries.count === 0 || order > 0 || (order < 0 && compareBytes(id, this.#previousId) > 0);
  }

  #changeGroup(subcommand: string, args: Args): void {
    const group = args[2] ?? EMPTY_BYTES;
    if (subcommand === "create") {
      this.#exists ||= args.slice(4).some((option) => word(option) === "mkstream");
      lastDeliveredId(arg(args, 3), this.#stream, parseId);
      if (this.#groups.has(latin1(group))) throw new ReplyError(BUSY);
    } else if (subcommand !== "destroy") this.#mustHaveGroup(group);
    if (!this.#exists) throw new ReplyError(NO_SUCH_KEY);
    if (subcommand === "create") this.#groups.add(latin1(group));
    else if (subcommand === "destroy") this.#groups.delete(latin1(group));
    else if (subcommand === "setid") lastDeliveredId(arg(args, 3), this.#stream, parseAnyId);
  }

  #mustHaveGroup(name: Uint8Array): void {
    if (!this.#groups.has(latin1(name))) throw new ReplyError(err(`No such consumer group '${quoted(name)}'`));
  }
}
