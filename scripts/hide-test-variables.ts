// Keeps the tests' own variables from child processes, because `sherd` refuses variables that it does not know. They move
// to a prototype of `process.env`, where tests still read them by name, but where no copy of the environment finds them.
import { isTestVariable } from "../packages/testkit/src/test-variables.ts";

const names = Object.keys(process.env).filter(isTestVariable);
if (names.length > 0) {
  const hidden = Object.fromEntries(names.map((name) => [name, { value: process.env[name], writable: true }]));
  for (const name of names) delete process.env[name];
  Object.setPrototypeOf(process.env, Object.create(Object.getPrototypeOf(process.env) as object, hidden) as object);
}
