/**
 * Finds groups of files that import each other in a cycle, with Tarjan's algorithm for strongly connected components.
 * `imports` maps each file to the files that it imports. Files outside any cycle are omitted.
 */
export function cyclesIn(imports) {
  const cycles = [];
  /** The visit order of each file, and the lowest visit order that is reachable from the file (its low-link). */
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
