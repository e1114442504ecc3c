import { expect, test } from "vitest";
import { utf8Bytes } from "../../base/index.ts";
import { Access } from "./access.ts";
import { rulesOf, testSecrets } from "./testing/rules.ts";

test.each([
  [false, ["default", "guest", "app"]],
  [true, [undefined, undefined, "app"]],
])("with reliesOnPasswords %s, users that have lost their passwords admit %j", (reliesOnPasswords, admitted) => {
  const access = new Access(testSecrets, [], reliesOnPasswords);
  const user = (name: string, password: string) => ({ name, rules: rulesOf(`on ${password} ~* +@all`) });
  const login = (name: string) => access.authenticate(utf8Bytes(name), utf8Bytes("secret"))?.name;
  access.update([user("default", ">secret"), user("guest", ">secret"), user("app", ">secret")], true);
  access.update([user("default", "nopass"), user("guest", "nopass"), user("app", ">secret")], true);
  expect([access.anonymousUser?.name, login("guest"), login("app")]).toEqual(admitted);
});
