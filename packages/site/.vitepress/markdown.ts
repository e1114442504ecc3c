/** Makes VitePress read the pages as GitHub does, and checks and rewrites their links. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { slug } from "github-slugger";
import type { MarkdownEnv, MarkdownOptions, MarkdownRenderer } from "vitepress";
import { addressOf, nameOf, textOf } from "./pages.ts";
import { withSections } from "./sections.ts";

export type Token = ReturnType<MarkdownRenderer["parse"]>[number];

const HAS_HOST = /^([a-z]+:|\/\/)/;

/** The key is a page's text, so that an edit during a preview is noticed. */
const anchorsByText = new Map<string, (string | null)[]>();

function anchorsOf(md: MarkdownRenderer, file: string): (string | null)[] {
  const text = withSections(textOf(file), file);
  const anchors =
    anchorsByText.get(text) ??
    md
      .parse(text, {})
      .filter(({ type }) => type === "heading_open")
      .map((heading) => heading.attrGet("id"));
  anchorsByText.set(text, anchors);
  return anchors;
}

/** Returns the address of a relative link's target, if it has one. It throws if the file or the heading is missing. */
function follow(md: MarkdownRenderer, page: string, href: string): string | undefined {
  const [path = "", anchor] = decodeURI(href).split("#");
  const file = path === "" ? page : resolve(dirname(page), path);
  if (!existsSync(file)) throw new Error(`${nameOf(page)} links to ${href}, which does not exist.`);
  if (anchor !== undefined && file.endsWith(".md") && !anchorsOf(md, file).includes(anchor))
    throw new Error(`${nameOf(page)} links to ${href}, but that page has no such heading.`);
  if (path === "") return href;
  const address = addressOf(file);
  return address === undefined || anchor === undefined ? address : `${address}#${anchor}`;
}

function rewriteLinks(md: MarkdownRenderer, page: string, tokens: Token[]): void {
  for (const token of tokens) {
    if (token.type === "image" && HAS_HOST.test(token.attrGet("src") ?? ""))
      throw new Error(`${nameOf(page)} loads an image from another site. Put the image beside the page.`);
    const href = token.attrGet("href");
    if (href === null || HAS_HOST.test(href)) continue;
    const address = follow(md, page, href);
    if (address === undefined) token.attrs = [["title", `${href} in the repository`]];
    else token.attrSet("href", address);
  }
}

/** Without HTML, a comment would be shown as a paragraph. */
function withoutComments(tokens: Token[]): Token[] {
  const isComment = (at: number): boolean =>
    tokens[at - 1]?.type === "paragraph_open" && /^<!--.*-->$/s.test(tokens[at]?.content ?? "");
  return tokens.filter((_, at) => !isComment(at - 1) && !isComment(at) && !isComment(at + 1));
}

export const markdown = {
  // Text such as <bytes>, {tag} and user:100:name must not become an element, an attribute or an emoji.
  html: false,
  attrs: { disable: true },
  anchor: { slugify: (title) => slug(title) },
  config(md) {
    md.disable("emoji");
    md.core.ruler.before("normalize", "sections", (state) => {
      const { path, realPath: page = path } = state.env as Partial<MarkdownEnv>;
      if (page !== undefined) state.src = withSections(state.src, page);
    });
    md.core.ruler.push("manual", (state) => {
      const { path, realPath: page = path } = state.env as Partial<MarkdownEnv>;
      // `anchorsOf` parses without a path, and only needs the headings.
      if (page === undefined) return;
      state.tokens = withoutComments(state.tokens);
      for (const { children } of state.tokens) rewriteLinks(md, page, children ?? []);
    });
    // Vue would evaluate what follows two braces.
    const render = md.render.bind(md);
    md.render = (text, env) => render(text, env).replaceAll(/\{(?=\{)/g, "&#123;");
  },
} satisfies MarkdownOptions;
