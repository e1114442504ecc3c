import { crc32, groupId, latin1, latin1Bytes, slot } from "sherd/core/base";
import { expect, test } from "vitest";
import { LSNS_PER_ENTRY } from "../node/index.ts";
import { AppliedRows } from "./rows.ts";

const group = groupId(1);
const SPACE = 9;

function key(keyspace: number, slot: number, kind: number, name: string): string {
  const bytes = new Uint8Array(7 + name.length);
  new DataView(bytes.buffer).setUint32(0, keyspace);
  new DataView(bytes.buffer).setUint16(4, slot);
  bytes[6] = kind;
  bytes.set(latin1Bytes(name), 7);
  return latin1(bytes);
}

function row(version: number, payload: string, expiresAtMs = 0): Uint8Array {
  const header = expiresAtMs === 0 ? 10 : 18;
  const bytes = new Uint8Array(header + payload.length + 4);
  const view = new DataView(bytes.buffer);
  bytes[0] = 1;
  bytes[1] = expiresAtMs === 0 ? 0 : 1;
  view.setBigUint64(2, BigInt(version), true);
  if (expiresAtMs !== 0) view.setBigUint64(10, BigInt(expiresAtMs), true);
  bytes.set(latin1Bytes(payload), header);
  return bytes;
}

/** The index row that says when a key of slot 5 ends. */
function ending(expiresAtMs: number, name: string): [string, Uint8Array] {
  const lsn = new Uint8Array(10);
  new DataView(lsn.buffer).setBigUint64(0, BigInt(expiresAtMs));
  new DataView(lsn.buffer).setUint16(8, 5);
  return [key(SPACE, 0xffff, 0x42, latin1(lsn) + name), new Uint8Array(4)];
}

/** The system row that says how many keys the slots 0 to 127 have: some in slot 5, else none. */
function counts(keys: number): [string, Uint8Array] {
  const bytes = new Uint8Array(128 * 4 + 4);
  new DataView(bytes.buffer).setUint32(5 * 4, keys, true);
  return [key(SPACE, 0xffff, 0x40, "count:0"), bytes];
}

/** The system row that says how many keys end. */
function expiring(keys: number): [string, Uint8Array] {
  const bytes = new Uint8Array(8 + 4);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(keys), true);
  return [key(SPACE, 0xffff, 0x40, "expiring"), bytes];
}

/** An image of a space with rows of slot 5, and how many they are; `fate` 1: it serves. */
function image(applied: number, rows: Readonly<Record<string, Uint8Array>>, fate = 1): Map<string, Uint8Array> {
  const record = new Uint8Array(17);
  record[0] = fate;
  new DataView(record.buffer).setUint32(1, group, true);
  const position = new Uint8Array(12);
  new DataView(position.buffer).setBigUint64(0, BigInt(applied), true);
  return new Map([
    [key(0, 0xffff, 0x52, latin1(new Uint8Array([0, 0, 0, SPACE]))), record],
    [key(SPACE, 0xffff, 0x41, ""), position],
    counts(Object.keys(rows).length),
    ...Object.entries(rows).map(([name, value]): [string, Uint8Array] => [key(SPACE, 5, 1, name), value]),
  ]);
}

function reference(): AppliedRows {
  const rows = new AppliedRows(crc32);
  const put = (name: string, version: number, payload: string) => ({
    slot: slot(5),
    key: name,
    row: { version, checksum: crc32(latin1Bytes(payload)), expiresAtMs: 0 },
  });
  rows.applied(group, 3 * LSNS_PER_ENTRY, [put("a", 3, "x"), put("b", 3, "y")]);
  rows.applied(group, 7 * LSNS_PER_ENTRY, [put("a", 7, "z"), { slot: slot(5), key: "b", row: undefined }]);
  return rows;
}

const check =
  (...found: Parameters<typeof image>) =>
  () =>
    reference().check("n1", image(...found));

test("accepts rows that match the stored applied index", () => {
  expect(check(2, {})).not.toThrow();
  expect(check(5, { a: row(3, "x"), b: row(3, "y") })).not.toThrow();
  expect(check(7, { a: row(7, "z") })).not.toThrow();
});

test("rejects rows that do not match the applied index", () => {
  expect(check(5, { a: row(3, "x") })).toThrow("key 5 b is missing, but should be of version 3");
  expect(check(5, { a: row(7, "z"), b: row(3, "y") })).toThrow("key 5 a is of version 7");
  expect(check(7, { a: row(7, "z"), b: row(3, "y") })).toThrow("key 5 b is of version 3, but should be missing");
  expect(check(7, { a: row(7, "corrupt") })).toThrow("key 5 a");
  expect(check(7, { a: row(7, "z"), c: row(6, "c") })).toThrow("no command wrote it");
});

test("expects the rows of the applied commands of a partly applied entry", () => {
  const position = new Uint8Array(30);
  position[0] = 2;
  position[position.length - 4 - 2] = 1;
  const within: [string, Uint8Array] = [key(SPACE, 0xffff, 0x40, "applied"), position];
  const rows = reference();
  for (const at of [0, 1]) {
    const version = 8 * LSNS_PER_ENTRY + at;
    rows.applied(group, version, [
      { slot: slot(5), key: "a", row: { version, checksum: crc32(latin1Bytes("w")), expiresAtMs: 0 } },
    ]);
  }
  const found = (version: number) => () => rows.check("n1", new Map([...image(7, { a: row(version, "w") }), within]));
  expect(found(8 * LSNS_PER_ENTRY)).not.toThrow();
  expect(found(8 * LSNS_PER_ENTRY + 1)).toThrow(
    "applied 7 and 1 commands: key 5 a is of version 65537, but should be of version 65536",
  );
  expect(found(7)).toThrow("should be of version 65536");
});

test("ignores a keyspace that is not live", () => {
  expect(check(5, {}, 2)).not.toThrow();
});

test("checks the key counts and the expiry index", () => {
  const found = (...beside: readonly [string, Uint8Array][]): (() => void) => {
    const rows = reference();
    rows.applied(group, 9 * LSNS_PER_ENTRY, [
      { slot: slot(5), key: "e", row: { version: 9, checksum: 0, expiresAtMs: 700 } },
    ]);
    const all = image(9, { a: row(7, "z"), e: row(9, "", 700) });
    return () => rows.check("n1", new Map([...all, ...beside]));
  };
  expect(found(ending(700, "e"), expiring(1))).not.toThrow();
  expect(found(ending(700, "e"))).toThrow(
    "0 keys have a TTL according to the stored count, but 1 according to the rows",
  );
  expect(found(ending(700, "e"), expiring(2))).toThrow(
    "2 keys have a TTL according to the stored count, but 1 according to the rows",
  );
  expect(found()).toThrow("key 5 e is not in the expiry index");
  expect(found(ending(701, "e"))).toThrow("key 5 e is not in the expiry index");
  expect(found(ending(700, "e"), expiring(1), ending(700, "a"))).toThrow("the expiry index has 2 keys, not 1");
  expect(found(ending(700, "e"), expiring(1), counts(1))).toThrow(
    "slot 5 has a stored key count of 1, but its rows number 2",
  );
  expect(found(ending(700, "e"), expiring(1), counts(3))).toThrow(
    "slot 5 has a stored key count of 3, but its rows number 2",
  );
});
