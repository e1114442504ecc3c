import { expect, test } from "vitest";
import { parseBackupLocation } from "./backup-location.ts";

const KEY = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
const ignore = (): void => {};

test.for([
  ["backups", "an absolute directory"],
  ["gs://backups", "s3://BUCKET/PATH"],
  ["s3://", "s3://BUCKET/PATH"],
  ["s3://id:secret@backups", "s3://BUCKET/PATH"],
  ["/", "cannot keep backups in /."],
  ["/home/me/backups", "cannot keep backups in /home"],
  ["/srv/../tmp", "cannot keep backups in /tmp"],
  ["/var/lib/sherd/backups", "cannot keep backups in /var/lib/sherd"],
  ...["'", '"', "\\", "$", "%", "\n"].map((character) => [`/srv/a${character}b`, "no quotes"] as const),
] as const)("%j is refused", ([text, says]) => {
  expect(() => parseBackupLocation(text, KEY, ignore)).toThrow(says);
});

test("a directory gets no variables", () => {
  const location = "/var/lib/sherd-archive";
  expect(parseBackupLocation(`${location}/`, KEY, ignore)).toEqual({ location, variables: {} });
});

test("a bucket gets the variables of object storage, and no others", () => {
  const environment = { ...KEY, AWS_REGION: "eu-west-1\r", AWS_ENDPOINT_URL: "", https_proxy: "http://p", HOME: "/" };
  const { variables } = parseBackupLocation("s3://backups/sherd", environment, ignore);
  expect(variables).toEqual({ ...KEY, AWS_REGION: "eu-west-1", https_proxy: "http://p" });
});

test.for([
  [KEY, []],
  [{}, ["needs an instance role"]],
  [{ ...KEY, AWS_SESSION_TOKEN: "token" }, ["AWS_SESSION_TOKEN expires"]],
  [{ ...KEY, https_proxy: "http://127.0.0.1:3128", NO_PROXY: "store" }, ["gets this shell's https_proxy"]],
  [{ AWS_PROFILE: "production" }, ["needs an instance role", "does not get AWS_PROFILE"]],
] as const)("with %j, the warnings are %j", ([environment, says]) => {
  const warnings: string[] = [];
  parseBackupLocation("s3://backups", environment, (warning) => warnings.push(warning));
  expect(warnings).toEqual(says.map((text) => expect.stringContaining(text)));
});

test.for([
  [{ AWS_ACCESS_KEY_ID: "id" }, "Set both"],
  [{ ...KEY, AWS_SECRET_ACCESS_KEY: "hunter2'" }, /^(?!.*hunter2).*AWS_SECRET_ACCESS_KEY has a single quote/],
] as const)("the variables %j are refused", ([environment, says]) => {
  expect(() => parseBackupLocation("s3://backups", environment, ignore)).toThrow(says);
});
