import { useEffect, useLayoutEffect, useRef } from "preact/hooks";

interface Props {
  readonly label: string;
  /** The input is emptied when this becomes true, because another one has taken over. */
  readonly isIdle?: boolean;
  /** The input shows this whenever it changes. */
  readonly text?: string;
  onSearch(text: string): void;
  /** Enter also calls this if the text is the one that was last reported. */
  readonly onRepeat?: () => void;
}

/** An input that reports its text on Enter, and when it is cleared. */
export function Search({ label, isIdle = false, text, onSearch, onRepeat }: Props) {
  const input = useRef<HTMLInputElement>(null);
  const reported = useRef("");
  const show = (value: string): void => {
    reported.current = value;
    if (input.current !== null) input.current.value = value;
  };
  const report = (value: string): void => {
    reported.current = value;
    onSearch(value);
  };
  useEffect(() => {
    if (isIdle) show("");
  }, [isIdle]);
  useLayoutEffect(() => {
    if (text !== undefined) show(text);
  }, [text]);
  const enter = (value: string): void => {
    if (value === reported.current) onRepeat?.();
    report(value);
  };
  return (
    <input
      ref={input}
      type="search"
      class="mono"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      autocapitalize="none"
      onKeyDown={({ key, currentTarget }) => key === "Enter" && enter(currentTarget.value)}
      onInput={({ currentTarget }) => currentTarget.value === "" && report("")}
      onChange={({ currentTarget }) => report(currentTarget.value)}
    />
  );
}
