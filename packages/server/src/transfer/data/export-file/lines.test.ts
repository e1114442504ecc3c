import { expect, test } from "vitest";
import { linesOf } from "./lines.ts";

test("a line that spans pieces stays intact if the input reuses its buffer", async () => {
  async function* pieces(): AsyncGenerator<Buffer> {
    const buffer = Buffer.alloc(6);
    for (const text of ["one\ntw", "o and ", "three\n"]) yield await Promise.resolve(buffer.fill(text));
  }
  const found: string[] = [];
  for await (const lines of linesOf(pieces(), "input")) while (lines.next()) found.push(lines.text());
  expect(found).toEqual(["one", "two and three", ""]);
});
