import { expect, test, vi } from "vitest";
import { suggest } from "./suggest.ts";

// oxlint-disable-next-line no-restricted-properties -- vitest.config.ts has vitest load the importers.
vi.mock("../backup.ts", () => {
  throw new Error("A subcommand was loaded although the command line does not name it.");
});

test.each([
  ["sta", "words start status"],
  ["--v", "words --version"],
  ["help ba", "words backup"],
  ["help backup ", "words"],
  ["acl ", "words load rescue help"],
  ["acl unknown ", "words"],
  ["del --prot", "words --protocol"],
  ["get --protocol ", "words resp grpc"],
  ["get --protocol=g", "words grpc"],
  ["get --unknown=", "words"],
  ["get --password --", "words"],
  ["get -- --", "words"],
  ["get ", "words"],
  ["get --ca ", "files"],
  ["get --ca=a=b", "files"],
  ["acl load --tls --port 1 ", "files"],
  ["acl load - x", "words"],
  ["acl rescue ", "directories"],
  ["config m", "words machine"],
  ["config --log-level w", "words warn"],
  ["node --superv", "words"],
  ["completion bash ", "words --help"],
])("the suggestions after 'sherd %s' are: %s", async (line, expected) => {
  const lines = await suggest(line.split(" "));
  expect(lines.map((one) => one.split("\t")[0]).join(" ")).toBe(expected);
});

test("a word comes with the first clause of its description", async () => {
  expect(await suggest(["node", "--conf"])).toEqual(["words", "--config\tconfiguration file"]);
});
