import { RespError, type RespValue } from "@sherd/client";
import { textOf } from "./replies.ts";

/**
 * A reply to INFO. Servers omit sections and fields, and users may be denied the command. Every accessor therefore
 * returns undefined for "unknown", which a caller must not take for zero, empty or equal.
 */
export class Info {
  /** Why the server has sent no text, if it has sent none. */
  readonly refusal: string | undefined;
  readonly #text: string;

  constructor(reply: RespValue | undefined) {
    const isText = reply instanceof Uint8Array || typeof reply === "string";
    this.#text = isText ? textOf(reply) : "";
    if (!isText) this.refusal = reply instanceof RespError ? reply.message : "the reply is not a text";
  }

  field(name: string): string | undefined {
    return new RegExp(`^${name}:(\\S+)`, "m").exec(this.#text)?.[1];
  }

  integer(name: string): number | undefined {
    const text = this.field(name);
    return text !== undefined && /^-?\d+$/.test(text) ? Number(text) : undefined;
  }

  /** The key count of each listed database. An empty Redis has the section, but no lines in it. */
  keyCounts(): Map<number, number> | undefined {
    const lines = this.#text.match(/^db\d+\b.*/gm) ?? [];
    if (lines.length === 0) return /^# Keyspace\s*(^# \w+\s*$|(?![^]))/im.test(this.#text) ? new Map() : undefined;
    const counts = new Map<number, number>();
    for (const line of lines) {
      const [, database, keys] = /^db(\d+):keys=(\d+)/.exec(line) ?? [];
      if (keys === undefined) return undefined;
      counts.set(Number(database), Number(keys));
    }
    return counts;
  }
}
