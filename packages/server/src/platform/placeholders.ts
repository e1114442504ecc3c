/** Matches the variables of shells, Kubernetes, templates and Windows. A `$` within a random password is not one. */
const PLACEHOLDER =
  /\$\{\w[^{}]*\}|\$\(\w[^()]*\)|\{\{[^{}]+\}\}|(?:^|[/\\])(?:\$[A-Za-z_]\w*|%[A-Z_]\w+%)(?:$|[/\\:])/;

/** Returns the end of a warning if the text seems to have an unexpanded variable. It never quotes the text. */
export const placeholderWarningOf = (text: string): string | undefined =>
  PLACEHOLDER.test(text)
    ? "seems to contain a variable, but is taken literally, because sherd does not expand variables"
    : undefined;

const ONLY_PLACEHOLDER = /^(?:\$\{\w[^{}]*\}|\$\(\w[^()]*\)|\{\{[^{}]+\}\}|\$[A-Z_][A-Z_]+|%[A-Z_][A-Z_]+%)$/;

/** Returns why a password is refused if it is nothing but an unexpanded variable, which anyone could guess. */
export const placeholderProblemOf = (password: string): string | undefined =>
  ONLY_PLACEHOLDER.test(password)
    ? "the value is the name of a variable, which sherd does not expand; give the secret itself"
    : undefined;
