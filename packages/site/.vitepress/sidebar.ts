/** Derives the sidebar from the manual's index, so that the list of pages stands once. */
import { basename, dirname, join, resolve } from "node:path";
import type { DefaultTheme } from "vitepress";
import { addressOf, allPages, DOCS, isPage, nameOf, textOf } from "./pages.ts";

type Item = DefaultTheme.SidebarItem;

const INDEX = join(DOCS, "README.md");

/** Returns the links to whole Markdown files in a part of a page. */
const linksIn = (text: string, page: string): { label: string; file: string }[] =>
  [...text.matchAll(/\[([^\]]+)\]\(([^):#]+\.md)\)/g)].map(([, label = "", path = ""]) => ({
    label,
    file: resolve(dirname(page), path),
  }));

/**
 * Each heading of the index is a group, with the pages to which its section links. A page is listed at its first link.
 * A topic with an indented list is a subgroup, and so is a folder with its own README.md.
 * It throws if a page is left out.
 */
export function sidebar(): Item[] {
  const listed = new Set([INDEX]);
  const itemsOf = (links: ReturnType<typeof linksIn>): Item[] =>
    links.flatMap(({ label, file }) => {
      const link = addressOf(file);
      if (link === undefined || listed.has(file)) return [];
      listed.add(file);
      if (!isPage(file) || basename(file) !== "README.md") return [{ text: label, link }];
      const inFolder = linksIn(textOf(file), file).filter((other) => dirname(other.file) === dirname(file));
      const titled = inFolder.map((other) => ({
        ...other,
        label: /^# (.+)/.exec(textOf(other.file))?.[1] ?? other.label,
      }));
      return [{ text: label, link, collapsed: true, items: itemsOf(titled) }];
    });
  const itemsOfEntry = (entry: string): Item[] => {
    const items = itemsOf(linksIn(entry, INDEX));
    const topic = /^- ([^[\n]+)\n +- /.exec(entry)?.[1];
    return topic === undefined ? items : [{ text: topic, collapsed: true, items }];
  };
  const [, ...sections] = textOf(INDEX).split(/^## /m);
  const groups = sections.map((section, at) => {
    const [text = "", ...entries] = section.split(/\n(?! )/);
    return { text, collapsed: at > 0, items: entries.flatMap(itemsOfEntry) };
  });
  const missing = allPages().filter((page) => !listed.has(page));
  if (missing.length > 0) throw new Error(`${nameOf(INDEX)} does not list ${missing.map(nameOf).join(", ")}.`);
  return groups;
}
