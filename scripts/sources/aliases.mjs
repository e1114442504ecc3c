import { fileURLToPath } from "node:url";

const source = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url));

/** Maps the names of the workspace's packages to their sources. Node would resolve them to the build. */
export const aliases = [
  { find: /^@sherd\/client\/protocol$/, replacement: source("packages/client/src/protocol/index.ts") },
  { find: /^@sherd\/client$/, replacement: source("packages/client/src/index.ts") },
  { find: /^sherd\/core\/(.*)$/, replacement: source("packages/server/src/core/$1/index.ts") },
  { find: /^sherd\/platform\/(.*)$/, replacement: source("packages/server/src/platform/$1/index.ts") },
  { find: /^@sherd\/sim\/(.*)$/, replacement: source("packages/sim/src/$1/index.ts") },
  { find: /^@sherd\/testkit$/, replacement: source("packages/testkit/src/index.ts") },
  { find: /^sherd$/, replacement: source("packages/server/src/index.ts") },
];

/** Returns the path of the source that the specifier names, or undefined if it has no alias. */
export function sourceOf(specifier) {
  const alias = aliases.find(({ find }) => find.test(specifier));
  return alias && specifier.replace(alias.find, alias.replacement);
}
