/**
 * Groups of files that import each other in a cycle, by Tarjan's algorithm. `imports`: for each file those that it imports.
 * A file in no cycle is in no group.
 */
export function cyclesIn(imports) {
  const cycles = [];
  /** When each file was met, and the earliest that it leads back to. */
  const met = new Map();
  const earliest = new Map();
  const path = [];
  const visit = (file) => {
    met.set(file, met.size);
    earliest.set(file, met.get(file));
    path.push(file);
    for (const next of imports.get(file) ?? []) {
      if (!met.has(next)) visit(next);
      if (path.includes(next)) earliest.set(file, Math.min(earliest.get(file), earliest.get(next)));
    }
    if (earliest.get(file) !== met.get(file)) return;
    const cycle = path.splice(path.indexOf(file));
    if (cycle.length > 1) cycles.push(cycle);
  };
  for (const file of imports.keys()) if (!met.has(file)) visit(file);
  return cycles;
}
