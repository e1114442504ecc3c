// Bundles the console's page into `packages/server/program/console`, from which every node serves it. The sources are
// bundled directly. `npm run types` checks their types, so that a build does not wait for that.
import { copyFileSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { noticeOf } from "./notice.mjs";

const SOURCES = fileURLToPath(new URL("../packages/console/src", import.meta.url));
/** The page shares this file with the server. */
const INLINE_PARSER = "../../server/src/core/execution/resp/inline.ts";
const OUTPUT = fileURLToPath(new URL("../packages/server/program/console", import.meta.url));
/** This file is written last. */
const PAGE = join(OUTPUT, "index.html");

export function isConsoleCurrent() {
  if (!existsSync(PAGE)) return false;
  const builtMs = statSync(PAGE).mtimeMs;
  const files = [...readdirSync(SOURCES, { recursive: true }), INLINE_PARSER];
  return files.every((file) => statSync(join(SOURCES, file)).mtimeMs <= builtMs);
}

export async function bundleConsole() {
  const { build } = await import("rolldown");
  const { output } = await build({
    input: join(SOURCES, "page/main.tsx"),
    platform: "browser",
    tsconfig: false,
    transform: { target: "es2023", jsx: { runtime: "automatic", importSource: "preact" } },
    output: { file: join(OUTPUT, "app.js"), minify: true },
  });
  const sheets = [
    createRequire(import.meta.url).resolve("uplot/dist/uPlot.min.css"),
    join(SOURCES, "static/base.css"),
    join(SOURCES, "static/views.css"),
  ];
  writeFileSync(join(OUTPUT, "app.css"), sheets.map((sheet) => readFileSync(sheet, "utf8")).join("\n"));
  writeFileSync(join(OUTPUT, "NOTICE"), noticeOf(Object.keys(output[0].modules)));
  copyFileSync(join(SOURCES, "static/icon.svg"), join(OUTPUT, "icon.svg"));
  writeFileSync(PAGE, readFileSync(join(SOURCES, "static/index.html")));
}
