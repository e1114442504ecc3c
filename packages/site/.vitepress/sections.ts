/** Lets a page of the site show a section of another file, so that the text and its figures are kept in one place. */
import { dirname, posix, resolve } from "node:path";
import { slug } from "github-slugger";
import { nameOf, textOf } from "./pages.ts";

const MARKER = /^<!-- section: (\S+)#(\S+) -->$/gm;
const RELATIVE_TARGET = /(?<=\]\()(?![a-z]+:|\/\/)[^)\s]+/g;

/** Replaces each `<!-- section: FILE#ANCHOR -->` with that second-level section. It throws if the section is missing. */
export const withSections = (text: string, page: string): string =>
  text.replaceAll(MARKER, (_, path: string, anchor: string) => {
    const section = textOf(resolve(dirname(page), path))
      .split(/^(?=## )/m)
      .find((part) => slug(/^## (.+)/.exec(part)?.[1] ?? "") === anchor);
    if (section === undefined)
      throw new Error(`${nameOf(page)} shows ${path}#${anchor}, but that file has no such section.`);
    return section.replaceAll(RELATIVE_TARGET, (target) =>
      target.startsWith("#") ? path + target : posix.join(posix.dirname(path), target),
    );
  });
