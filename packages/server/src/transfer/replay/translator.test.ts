import { encodeCommand } from "@sherd/client";
import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1Bytes } from "../../core/base/index.ts";
import { encodeValue, type RdbTarget } from "../../core/rdb/index.ts";
import { withTrailer } from "../../core/rdb/testing/payloads.ts";
import { bytesOf, textOf } from "../data/store/replies.ts";
import { CommandParser, InvalidCommand } from "../rdb/index.ts";
import { releasedTime, TtlHolder } from "./held-ttls.ts";
import type { LogOrigin } from "./rewrite.ts";
import type { Scope } from "./scope.ts";
import { Translator } from "./translator.ts";

const HELD = new TtlHolder().hold(5_000, "key");

/** What the target does for the last of these commands. */
async function translated(
  lines: string,
  scope: Scope = { only: undefined },
  origin: LogOrigin = "stream",
): Promise<string> {
  const translator = new Translator(scope, new TtlHolder(), 0, "redis", undefined, origin);
  let shown = "";
  for (const line of lines.split("; ")) {
    const action = await translator.next({ words: line.split(" ").map(bytesOf), end: 0 });
    if (action.kind === "command") shown = `${action.database}: ${action.command.map(textOf).join(" ")}`;
    else if (action.kind === "index")
      shown =
        action.verb === "create" ? action.definition.map(textOf).join(" ") : `${action.verb} ${textOf(action.name)}`;
    else if (action.kind === "clear") shown = `clear ${action.scope.slots?.join(" ")}`;
    else shown = action.kind === "unsupported" ? action.reason : action.kind;
  }
  return shown;
}

test.each([
  ["set k pxat", "0: set k pxat"],
  ["set k v ifeq ex EXAT 5", `0: set k v pxat ${HELD}`],
  ["set k v xx later", "sherd refuses SET: syntax error"],
  ["set k v xx keepttl", "0: set k v keepttl"],
  ["select 3; expireat k 5 gt", `3: pexpireat k ${HELD}`],
  ["hpexpireat k 5000 nx fields 1 f", `0: hpexpireat k ${HELD} nx fields 1 f`],
  ["hpexpireat k 5000 fields 1 xx nx", `0: hpexpireat k ${HELD} nx fields 1 xx`],
  ["hsetex k fnx pxat 5000 fields 1 ex 1", `0: hsetex k pxat ${HELD} fields 1 ex 1`],
  ["xadd k idmp p 1 maxlen = 5 limit 100 7-0 limit 1", "0: xadd k maxlen = 5 7-0 limit 1"],
  ["xadd k IDMP p 1 * f v", "nothing"],
  ["xadd k maxlen ~ 0 limit 5 idmpauto p * f v", "nothing"],
  ["xadd k idmp * * 7-0 idmp *", "0: xadd k 7-0 idmp *"],
  ["xadd k * idmp 1", "0: xadd k * idmp 1"],
  ["xtrim k minid = 5-0 limit 100", "0: xtrim k minid = 5-0"],
  ["xgroup setid k g 5-0", "0: xgroup setid k g 5-0"],
  ["replconf getack *", "nothing"],
  ["json.set k $ 1", "0: json.set k $ 1"],
  ["ts.add k 1 1", "sherd has no command TS.ADD"],
  ["bitop nand d a b", "sherd refuses BITOP: syntax error"],
  ["bitop diff d a b", "0: bitop diff d a b"],
  ["move k 16", "sherd refuses MOVE: DB index is out of range"],
  ["swapdb 0 16", "sherd refuses SWAPDB: DB index is out of range"],
  ["FT.CREATE i SCHEMA t TAG", "i SCHEMA t TAG"],
  ["FT._CREATEIFNX i SCHEMA t TAG", "i SCHEMA t TAG"],
  ["_FT.CREATE i SCHEMA t TAG n GEOSHAPE", "the type GEOSHAPE of the field `n` is not supported"],
  ["select 1; FT.CREATE i SCHEMA t TAG", "indexes work only in database 0"],
  ["FT.DROPINDEX i", "drop i"],
  ["FT._DROPINDEXIFX i _FORCEKEEPDOCS", "drop i"],
  ["FT._DROPIFX i KEEPDOCS", "drop i"],
  ["select 1; FT.DROPINDEX i", "nothing"],
  ["FT.DROPINDEX i DD", "the command deletes the documents of an index without naming them"],
  ["FT.DROP i", "the command deletes the documents of an index without naming them"],
  ["FT._ALTERIFNX i SCHEMA ADD n TAG", "alter i"],
  ["FT.ALTER i SCHEMA ADD s GEOSHAPE", "the type GEOSHAPE of the field `s` is not supported"],
  ["FT.ALTER i SKIPINITIALSCAN SCHEMA ADD n TAG", "only SCHEMA ADD may follow the name in FT.ALTER"],
  ["FT._ALIASADDIFNX a i", "alias a"],
  ["FT.ALIASUPDATE a i", "alias a"],
  ["FT._ALIASDELIFX a", "unalias a"],
  ["FT.SYNUPDATE i 1 a b", "sherd has no command FT.SYNUPDATE"],
  ["FT.CREATE", "FT.CREATE has a wrong number of arguments"],
  ["select 16; incr k", "only databases 0 to 15 are supported"],
])("%s", async (lines, expected) => {
  expect(await translated(lines)).toBe(expected);
});

const ENDS_AT_ONCE = "a TTL of 0 or less is combined with an option; use DEL or HDEL";

test.each([
  ["set k v ifeq ex get EXAT 5", `0: set k v ifeq ex get pxat ${HELD}`],
  ["getex k pxat 5000", `0: getex k pxat ${HELD}`],
  ["hgetex k exat 5 fields 1 f", `0: hgetex k pxat ${HELD} fields 1 f`],
  ["xtrim k maxlen ~ 5 limit 100", "0: xtrim k maxlen ~ 5 limit 100"],
  ["xadd k IDMP p 1 * f v", "sherd has no idempotent producers (XADD with IDMP)"],
  ["set k v ex 5 px 5", "a command has two kinds of expiry time"],
  ["set k v ex 0", "an expiry time is out of range"],
  ["expire k 9223372036854775807", "an expiry time is out of range"],
  ["expire k 0", "0: del k"],
  ["pexpire k -1", "0: del k"],
  ["hexpire k 0 fields 2 a b", "0: hdel k a b"],
  ["expire k 0 xx", ENDS_AT_ONCE],
  ["hpexpire k 0 nx fields 1 a", ENDS_AT_ONCE],
  ["hgetex k px 0 fields 1 a", ENDS_AT_ONCE],
  ["expire k 1e3", "an expiry time is not an integer"],
  ["expire k 5 gt nx", "sherd refuses PEXPIREAT: NX and XX, GT or LT options at the same time are not compatible"],
  ["select -1", "SELECT names no database"],
  ["flushall later", "FLUSHALL has an unknown option"],
  ["flushdb sync later", "FLUSHDB has an unknown option"],
  ["FT.DROPINDEX i later", "FT.DROPINDEX has an unknown option"],
  ["FT.ALIASADD a i later", "FT.ALIASADD has a wrong number of arguments"],
])("in a file: %s", async (lines, expected) => {
  expect(await translated(lines, { only: undefined }, "file")).toBe(expected);
});

test.each([
  ["incr k", "nothing"],
  ["select 2; incr k", "5: incr k"],
  ["flushall", "5: flushdb"],
  ["select 2; move k 0", "5: del k"],
  ["select 2; copy a b db 2", "5: copy a b replace"],
  ["select 2; copy a b db 1", "nothing"],
  ["swapdb 0 1", "nothing"],
  ["move k 2", "MOVE brings keys from a database that is not copied"],
  ["swapdb 2 1", "SWAPDB brings keys from a database that is not copied"],
])("with only one database: %s", async (lines, expected) => {
  expect(await translated(lines, { only: { from: 2, to: 5 } })).toBe(expected);
});

const MASTER: Scope = { only: undefined, slots: [[0, 4_000]] };

test.each([
  ["flushall", "clear 0,4000"],
  ["cluster flushslot 7 async", "clear 7,7"],
  ["cluster flushslot 4001", "nothing"],
  ["sflush 1 2 3000 9000 SYNC", "clear 1,2 3000,4000"],
  ["cluster setslot 7 migrating id", "nothing"],
  ["incr b", "0: incr b"],
])("on a master of a cluster: %s", async (lines, expected) => {
  expect(await translated(lines, MASTER)).toBe(expected);
});

test.each([
  "restore-asking b 0 x",
  "CLUSTER SYNCSLOTS ESTABLISH SOURCE id NAME job SLOTSRANGE 5000 5001",
  "CLUSTER SYNCSLOTS CONF ASM-TASK task",
  "TRIMSLOTS RANGES 1 0 9",
  "incr a",
])("%s shows that slots of a followed cluster move", async (line) => {
  await expect(translated(line, MASTER)).rejects.toThrow(/Slots of the source cluster .* may lack keys/);
});

test.each([
  ["CLUSTER SYNCSLOTS FINISH STATE success NAME job", "nothing"],
  ["TRIMSLOTS RANGES 2 0 9 20 20", "clear 0,9 20,20"],
  ["TRIMSLOTS RANGES 1 0", "a slot number is invalid"],
  ["cluster flushslot 16384", "a slot number is invalid"],
  ["cluster reset", "CLUSTER RESET cannot be replayed"],
])("in the log of one master: %s", async (lines, expected) => {
  expect(await translated(lines)).toBe(expected);
});

test("a key beyond the limit is unsupported", async () => {
  expect(await translated(`mset a 1 ${"k".repeat(16_385)} 2`)).toBe("a key is longer than 16 KiB");
});

test.each<[RdbTarget, number, RdbTarget]>([
  ["valkey", 80, "redis"],
  ["valkey", 6, "redis"],
  ["valkey", 80, "valkey"],
  ["redis", 12, "valkey"],
])("RESTORE of field TTLs from %s, with version %d, is encoded for %s", async (source, version, target) => {
  const name = latin1Bytes("f");
  const payloadOf = (expiresAtMs: number, vendor: RdbTarget): Uint8Array =>
    encodeValue(
      { type: "hash", count: 1, earliestExpiryMs: expiresAtMs, fields: [{ name, value: name, expiresAtMs }] },
      vendor,
    );
  const words = [
    ...["restore", "k", "0"].map(bytesOf),
    withTrailer(payloadOf(5_000, source).subarray(0, -10), version),
  ];
  const action = await new Translator({ only: undefined }, new TtlHolder(), 0, target).next({ words, end: 0 });
  expect(action.kind === "command" ? action.command[3] : action).toEqual(payloadOf(HELD, target));
});

test("a held time is released to itself, and a far one is left alone", () => {
  const { hold } = new TtlHolder();
  expect(releasedTime(hold(1_800_000_000_000, "key"))).toBe(1_800_000_000_000);
  expect(hold(Date.now(), "key")).toBeGreaterThan(Date.UTC(3000));
  for (const far of [Date.UTC(2200), Date.UTC(9999)]) expect(releasedTime(hold(far, "key"))).toBe(far);
  expect(releasedTime(hold(Date.UTC(3100), "key"))).toBeGreaterThan(Date.UTC(3100));
});

test("commands and their offsets do not depend on how the stream is split", () => {
  const command = fc.array(fc.string({ unit: fc.constantFrom("a", "\r", "\n", "*", "$") }), { minLength: 1 });
  fc.assert(
    fc.property(fc.array(command), fc.integer({ min: 1, max: 40 }), (commands, size) => {
      const parts = commands.map((words) => Buffer.concat([Buffer.from("#TS:1\r\n"), encodeCommand(words)]));
      const [bytes, parser] = [Buffer.concat(parts), new CommandParser(100)];
      const found: unknown[] = [];
      for (let at = 0; at < bytes.length; at += size)
        found.push(...parser.push(bytes.subarray(at, at + size)).map(({ words, end }) => [words.map(textOf), end]));
      let end = 100;
      expect(found).toEqual(commands.map((words, at) => [words, (end += parts[at]?.length ?? 0)]));
    }),
  );
});

test.each(["SET k v\r\n", "*1\r\n$1\r\nab\r\n", "*1\r\n$99999999999\r\n", "*-1\r\n", "*".repeat(2_000)])(
  "invalid commands %#",
  (text) => {
    expect(() => new CommandParser(0).push(Buffer.from(text))).toThrow(InvalidCommand);
  },
);
