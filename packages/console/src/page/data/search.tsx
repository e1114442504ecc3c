import { useEffect, useLayoutEffect, useRef } from "preact/hooks";

interface Props {
  readonly label: string;
  /** The input is emptied when this becomes true, because another one has taken over. */
  readonly isIdle?: boolean;
  /** The input shows this whenever it changes. */
  readonly text?: string;
  onSearch(text: string): void;
}

/** An input that reports its text on Enter, and when it is cleared. */
export function Search({ label, isIdle = false, text, onSearch }: Props) {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (isIdle && input.current !== null) input.current.value = "";
  }, [isIdle]);
  useLayoutEffect(() => {
    if (text !== undefined && input.current !== null) input.current.value = text;
  }, [text]);
  return (
    <input
      ref={input}
      type="search"
      class="mono"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      autocapitalize="none"
      onKeyDown={({ key, currentTarget }) => key === "Enter" && onSearch(currentTarget.value)}
      onInput={({ currentTarget }) => currentTarget.value === "" && onSearch("")}
      onChange={({ currentTarget }) => onSearch(currentTarget.value)}
    />
  );
}
