// The pieces of Markdown that the generated pages share.
export const cell = (text) => text.replaceAll("|", "\\|");
export const tableRow = (columns) => `| ${columns.map(cell).join(" | ")} |`;
export const code = (text) => (text === "" ? "empty" : `\`${text}\``);
