// `npm run suites` lists the long suites, each with the first paragraph of the comment that begins its file.
import { readdirSync, readFileSync } from "node:fs";

const directory = new URL("../test/long/", import.meta.url);
const files = readdirSync(directory).filter((name) => name.endsWith(".test.ts"));

for (const file of files.sort()) {
  const summary = /^\/\*\*(.*?)(?:\n \*\n|\*\/)/s.exec(readFileSync(new URL(file, directory), "utf8"))?.[1];
  if (summary === undefined) {
    console.error(`test/long/${file} must begin with a /** comment */ that says what the suite shows and needs.`);
    process.exitCode = 1;
  } else {
    console.log(`${file.split(".")[0]}\n    ${summary.replaceAll("\n * ", "\n    ").trim()}`);
  }
}
console.log("packages\n    The files *.long.test.ts in the packages: simulations of speed, availability and features.");
