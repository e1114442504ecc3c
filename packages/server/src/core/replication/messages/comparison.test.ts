import { expect, test } from "vitest";
import { groupId, latin1, latin1Bytes, replicaId } from "../../base/index.ts";
import { decodeMessage, encodeComparison, MessageTag } from "./index.ts";

const BYTES = 'N{"group":1,"replica":2,"id":3,"body":{"kind":"save","rowHashes":[4],"atMs":5}}';

test("a message of the comparison has the documented bytes", () => {
  const comparison = {
    group: groupId(1),
    replica: replicaId(2),
    id: 3,
    body: { kind: "save", rowHashes: [4], atMs: 5 },
  } as const;
  expect(latin1(encodeComparison(comparison))).toBe(BYTES);
  expect(decodeMessage(latin1Bytes(BYTES))).toEqual({ tag: MessageTag.comparison, comparison });
});

test.each(["Nnull", BYTES.replace("save", "toString"), BYTES.replace("5", '"text"'), BYTES.replace("[4]", "4")])(
  "%s is rejected",
  (bytes) => {
    expect(() => decodeMessage(latin1Bytes(bytes))).toThrow(/invalid fields/);
  },
);
