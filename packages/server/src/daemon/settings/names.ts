/** The spellings of a setting's name. This file loads no library, so that a small process can use it. */

export const words = (name: string, separator: string): string =>
  name.replace(/[A-Z]/g, (capital) => separator + capital.toLowerCase());

/** `cacheMib` → `--cache-mib`. */
export const flagOf = (name: string): string => `--${words(name, "-")}`;
