import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { latin1Bytes } from "../../base/index.ts";
import { EVICTABLE_SCRIPTS_MAX, SCRIPT_TEXTS_BYTES_MAX } from "./limits.ts";
import { ScriptTexts } from "./texts.ts";

/** A script store together with the rows that it has written. */
class Stored {
  evictsPinned = false;
  texts = new ScriptTexts(() => this.evictsPinned);
  readonly rows: Map<string, Uint8Array> = new Map();

  save(): void {
    this.texts.writeChanges(
      (name, bytes) => void this.rows.set(name, bytes),
      (name) => void this.rows.delete(name),
    );
  }

  restart(): void {
    this.save();
    this.texts = new ScriptTexts(() => this.evictsPinned);
    this.texts.load([...this.rows.keys()].reverse(), (name) => this.rows.get(name));
  }
}

const text = (n: number): Uint8Array => latin1Bytes(`return ${n}`);

test("golden rows: a script stored by SCRIPT LOAD and one stored by EVAL", () => {
  const stored = new Stored();
  stored.texts.pin("aa", text(1));
  stored.texts.used("bb", text(2));
  stored.save();
  const lines = Array.from(stored.rows, ([name, bytes]) => `${name} ${Buffer.from(bytes).toString("hex")}\n`).join("");
  expect(lines).toBe(readFileSync(new URL("golden/texts.hex", import.meta.url), "utf8"));
});

test("scripts stored by EVAL are evicted in LRU order, identically with and without a restart", () => {
  const [one, other] = [new Stored(), new Stored()];
  for (let n = 0; n < 3 * EVICTABLE_SCRIPTS_MAX; n += 1) {
    if (n % 97 === 0) other.restart();
    for (const { texts } of [one, other]) {
      if (n === 10) texts.pin("kept", text(-1));
      if (n === 700) texts.pin("699", text(699));
      texts.used("always", text(0));
      texts.used(String(n), text(n));
    }
  }
  for (const stored of [one, other]) stored.save();
  expect(one.texts.size).toBe(EVICTABLE_SCRIPTS_MAX + 2);
  for (const name of ["kept", "699", "always", String(3 * EVICTABLE_SCRIPTS_MAX - 1)]) {
    expect(one.texts.get(name), name).toBeDefined();
  }
  expect(one.texts.get("700")).toBeUndefined();
  expect(one.rows).toEqual(other.rows);
});

test("pinned scripts have a size limit, and displace evictable ones", () => {
  const { texts } = new Stored();
  const large = (fill: number): Uint8Array => new Uint8Array(SCRIPT_TEXTS_BYTES_MAX / 4).fill(fill);
  texts.used("passing", large(0));
  for (const n of [1, 2, 3, 4]) expect(texts.pin(String(n), large(n))).toBe(true);
  expect(texts.get("passing")).toBeUndefined();
  expect(texts.pin("5", text(5))).toBe(false);
  texts.used("6", text(6));
  expect(texts.get("6")).toBeUndefined();
  texts.clear();
  expect(texts.size).toBe(0);
  expect(texts.pin("5", text(5))).toBe(true);
});

test("the room for pinned scripts is right after a restart, and does not count evictable ones", () => {
  const stored = new Stored();
  for (const n of [1, 2]) stored.texts.used(String(n), text(n));
  for (const n of [2, 3, 3]) stored.texts.pin(String(n), text(n));
  const room = SCRIPT_TEXTS_BYTES_MAX - text(2).length - text(3).length;
  expect(stored.texts.pinnableBytes).toBe(room);
  stored.restart();
  expect(stored.texts.pinnableBytes).toBe(room);
  stored.texts.clear();
  expect(stored.texts.pinnableBytes).toBe(SCRIPT_TEXTS_BYTES_MAX);
});

test("from level 7 on, SCRIPT LOAD evicts unused scripts and leaves room for EVAL, identically with and without restarts", () => {
  const [one, other] = [new Stored(), new Stored()];
  const large = new Uint8Array(SCRIPT_TEXTS_BYTES_MAX / 8);
  const namesIn = ({ texts }: Stored): string => texts.all.map(({ sha }) => sha).join("");
  for (const stored of [one, other]) {
    for (const name of "dagbhcfe") stored.texts.pin(name, large);
    stored.evictsPinned = true;
  }
  for (const name of "543") {
    other.restart();
    for (const { texts } of [one, other]) {
      texts.used("a", undefined);
      texts.pin("c", large);
      expect(texts.pin(name, large)).toBe(true);
      texts.used("x", text(1));
    }
  }
  expect([one, other].map(namesIn)).toEqual(["fgh54ac3x", "fgh54ac3x"]);
});

test("a shard that adopts the scripts of another keeps the recently used ones of both", () => {
  const texts = new ScriptTexts(() => true, 4);
  for (const sha of "abcD") texts.pin(sha, text(1));
  texts.adopt(Array.from("abcS", (sha) => ({ sha, bytes: text(1) })));
  expect(texts.all.map(({ sha }) => sha).sort()).toEqual(["D", "S", "b", "c"]);
});
