import { env } from "node:process";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitepress";
import { markdown } from "./markdown.ts";
import { asIndex, DOCS, REPOSITORY, textOf } from "./pages.ts";
import { anchorRows, search } from "./search.ts";
import { sidebar } from "./sidebar.ts";

const inPackage = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));
const icon = encodeURIComponent(textOf(inPackage("../console/src/static/icon.svg")));

export default defineConfig({
  title: "sherd",
  description: "The manual of sherd, a sharded key/value store that speaks the Redis protocol",
  // GitHub Pages serves a repository's site below a path, such as /sherd.
  base: `${env["SITE_BASE_PATH"] ?? ""}/`,
  head: [["link", { rel: "icon", href: `data:image/svg+xml,${icon}` }]],
  srcDir: DOCS,
  outDir: inPackage("dist"),
  cacheDir: inPackage("node_modules/.cache"),
  rewrites: asIndex,
  ignoreDeadLinks: "localhostLinks",
  // The sidebar and the other data of the site go into one file, instead of into each page.
  metaChunk: true,
  markdown: { ...markdown, preConfig: anchorRows },
  themeConfig: {
    nav: REPOSITORY === undefined ? [] : [{ text: "Source", link: REPOSITORY }],
    sidebar: sidebar(),
    outline: [2, 3],
    search: { provider: "local", options: search },
  },
  vite: {
    // Vite looks for packages above the pages, where only sherd's are. Vue is left to Node, which renders in this package.
    plugins: [
      {
        name: "vue-for-pages",
        enforce: "pre",
        resolveId: (id, _, { ssr }) => (ssr && /^vue(\/|$)/.test(id) ? { id, external: true } : null),
        // A preview works without bundling VitePress' dependencies first, and would warn of each one that it cannot find.
        configResolved({ optimizeDeps }) {
          optimizeDeps.include = ["vue"];
        },
      },
    ],
    // The search index is the one large file, and is loaded at the first search.
    build: { chunkSizeWarningLimit: 4096 },
  },
});
