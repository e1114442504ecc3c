import { expect, test } from "vitest";
import { openReadStream } from "./read-stream.ts";

test("a failure to open the file reaches a reader that begins later", async () => {
  const stream = openReadStream("/no/such/file", 1024);
  await new Promise<void>((resolve) => stream.once("close", resolve));
  await expect(stream.toArray()).rejects.toThrow("ENOENT");
});
