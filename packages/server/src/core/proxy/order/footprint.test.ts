import { encodeCommand } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { crc32, latin1Bytes } from "../../base/index.ts";
import { RequestParser } from "../../execution/resp/index.ts";
import { type Command, commandOf } from "../wire/index.ts";
import { footprintOf } from "./footprint.ts";

function parsed(line: string): Command {
  const parser = new RequestParser({ reserve: () => true, release: () => undefined });
  parser.push(encodeCommand(line.split(" ")));
  parser.next();
  return commandOf(parser);
}

test.each([
  [["MSET a 1 b 2 c 3"], ["a", "b", "c"]],
  [["RENAME a b"], ["a", "b"]],
  [["EVAL source 2 a b argument"], ["a", "b"]],
  [
    ["DEL a b", "GET c", "SET d 1"],
    ["a", "b", "d"],
  ],
])("the footprint of %j has every key of its writes", (lines, keys) => {
  expect(footprintOf(lines.map(parsed))?.hashes).toEqual(new Set(keys.map((key) => crc32(latin1Bytes(key)) | 0)));
});
