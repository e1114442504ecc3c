// These module hooks remove the types from a source file when it is imported.
import { readFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { transformSync } from "rolldown/utils";
import { sourceOf } from "./aliases.mjs";
import { withBundledThreads } from "./threads.mjs";

const OPTIONS = { tsconfig: false, sourcemap: true, typescript: { onlyRemoveTypeImports: true } };

export function resolve(specifier, context, next) {
  if (!context.parentURL?.endsWith(".ts")) return next(specifier, context);
  // Most imports are of this kind, and need none of the file system calls that Node would make.
  if (/^\..*\.ts$/.test(specifier)) return { url: new URL(specifier, context.parentURL).href, shortCircuit: true };
  const source = sourceOf(specifier);
  return source === undefined ? next(specifier, context) : { url: pathToFileURL(source).href, shortCircuit: true };
}

export function load(url, context, next) {
  if (!url.endsWith(".ts")) return next(url, context);
  const path = fileURLToPath(url);
  const { code, map, errors } = transformSync(path, withBundledThreads(readFileSync(path, "utf8")), OPTIONS);
  if (errors.length > 0) throw new SyntaxError(errors.map(({ message }) => message).join("\n"));
  const positions = btoa(JSON.stringify({ version: 3, sources: [url], names: [], mappings: map.mappings }));
  const source = `${code}\n//# sourceMappingURL=data:application/json;base64,${positions}`;
  return { format: "module", source, shortCircuit: true };
}
