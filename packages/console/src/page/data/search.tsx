/** An input that reports its text on Enter, and when it is cleared. */
export function Search({ label, onSearch }: { readonly label: string; onSearch(text: string): void }) {
  return (
    <input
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
