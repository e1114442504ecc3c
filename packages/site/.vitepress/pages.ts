/** Finds the manual's pages, and says where a file of the repository is on the web. All paths here are absolute. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { env } from "node:process";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
export const DOCS = join(ROOT, "docs");

/** GitHub Actions sets these variables. Elsewhere the repository may have no address. */
export const REPOSITORY = env["GITHUB_REPOSITORY"]
  ? `${env["GITHUB_SERVER_URL"] ?? "https://github.com"}/${env["GITHUB_REPOSITORY"]}`
  : undefined;

const pathIn = (folder: string, file: string): string => relative(folder, file).replaceAll(sep, "/");

export const nameOf = (file: string): string => pathIn(ROOT, file);
export const textOf = (file: string): string => readFileSync(file, "utf8");
export const isPage = (file: string): boolean => file.startsWith(DOCS + sep) && file.endsWith(".md");

export const allPages = (): string[] =>
  readdirSync(DOCS, { recursive: true, encoding: "utf8" })
    .map((name) => join(DOCS, name))
    .filter(isPage);

/** GitHub shows a folder's README.md, and a web server its index. */
export const asIndex = (page: string): string => page.replace(/(^|\/)README\.md$/, "$1index.md");

/** Returns a page's route on the site, or another file's URL in the repository if that has an address. */
export function addressOf(file: string): string | undefined {
  if (isPage(file)) return `/${asIndex(pathIn(DOCS, file))}`;
  if (REPOSITORY === undefined) return undefined;
  const view = statSync(file).isDirectory() ? "tree" : "blob";
  return `${REPOSITORY}/${view}/${env["GITHUB_SHA"] ?? "HEAD"}/${nameOf(file)}`;
}
