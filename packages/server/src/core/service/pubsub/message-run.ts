import { ByteWriter } from "../../base/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { ReplyWriter, type RespVersion } from "../../execution/resp/index.ts";
import type { EncodedMessages } from "./pushed-message.ts";

const RESP2_ARRAY = 0x2a;
const RESP3_PUSH = 0x3e;

const writer = new ReplyWriter();

/**
 * Consecutive messages for the same receivers, encoded into one buffer that all of them share. The two protocols differ
 * only in the first byte of each message. No message may be added once the bytes have been read.
 */
export class MessageRun implements EncodedMessages {
  /** Each message's position among the messages of all runs. */
  readonly numbers: number[] = [];
  readonly #starts: number[] = [];
  readonly #out: ByteWriter = new ByteWriter(0);
  readonly #encoded: Partial<Record<RespVersion, readonly [Uint8Array]>> = {};

  get length(): number {
    return this.#out.length;
  }

  /** Copies the message, and returns its encoded size. */
  add(message: Reply, number: number): number {
    writer.reply(message);
    const { length } = writer;
    const at = this.#out.skip(length);
    writer.moveTo(this.#out.raw, at);
    this.numbers.push(number);
    this.#starts.push(at);
    return length;
  }

  bytes(resp: RespVersion): readonly [Uint8Array] {
    const encoded = this.#encoded[resp] ?? [resp === 2 ? this.#out.view() : this.#asResp3()];
    this.#encoded[resp] = encoded;
    return encoded;
  }

  /** Returns the encoded messages from index `from` up to, but not including, `to`. */
  part(resp: RespVersion, from: number, to: number): Uint8Array {
    return this.bytes(resp)[0].subarray(this.#starts[from], this.#starts[to]);
  }

  #asResp3(): Uint8Array {
    const bytes = this.#out.copy();
    for (const at of this.#starts) if (bytes[at] === RESP2_ARRAY) bytes[at] = RESP3_PUSH;
    return bytes;
  }
}

/** Returns the messages of several runs in the order of their numbers. */
export function merged(runs: readonly MessageRun[]): EncodedMessages {
  if (runs.length === 1) return runs[0] as MessageRun;
  const messages = runs.flatMap((run) => run.numbers.map((number, index) => ({ run, number, index })));
  messages.sort((one, other) => one.number - other.number);
  const spans: { readonly run: MessageRun; readonly from: number; to: number }[] = [];
  for (const { run, index } of messages) {
    const last = spans.at(-1);
    if (last?.run === run) last.to += 1;
    else spans.push({ run, from: index, to: index + 1 });
  }
  return { bytes: (resp) => spans.map(({ run, from, to }) => run.part(resp, from, to)) };
}
