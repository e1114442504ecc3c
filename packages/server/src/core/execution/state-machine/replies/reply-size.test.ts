import { expect, test } from "vitest";
import { ByteWriter } from "../../../base/index.ts";
import { array, errorReply, OK, type Reply, replyBytes } from "../../commands/index.ts";
import { replyBytesBelowLevel3 } from "../../commands/machinery/replies/replies.ts";
import { encodeReply } from "./reply.ts";

const withText = (text: string): Reply[] => [
  { type: "simple", text },
  errorReply(text, ""),
  errorReply("ERR", text),
  { type: "verbatim", format: "txt", text },
  { type: "bigNumber", text },
];

// A reply that is larger than it counts would not be sent in pieces, and might not fit into a frame or an entry.
test("a reply that a script returns is no larger in a message than its estimated size", () => {
  for (const character of ["x", "\ufffd"]) {
    for (const length of [1, 7, 8, 21, 22, 30, 1_000]) {
      for (const reply of withText(character.repeat(length))) {
        const out = new ByteWriter();
        encodeReply(out, reply);
        expect(replyBytes(reply), `${reply.type} of ${length}`).toBeGreaterThanOrEqual(out.length);
      }
    }
  }
});

test("below format level 3, a status and the kind of an error count nothing, and a text counts its characters", () => {
  expect(withText("\ufffd".repeat(100)).map(replyBytesBelowLevel3)).toEqual([32, 32, 132, 132, 132]);
  expect(replyBytesBelowLevel3(array([OK, array(withText("x".repeat(100)))]))).toBe(32 * 3 + 460);
});
