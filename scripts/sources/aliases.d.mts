export const aliases: readonly { find: RegExp; replacement: string }[];
