import { bar, svgOf, text } from "../published/chart.ts";
import { factor } from "../published/figures.ts";

interface Panel {
  readonly title: string;
  readonly bars: readonly { readonly label: string; readonly gain: number; readonly isPeer: boolean }[];
}

const COLUMNS = 2;
const PANEL_WIDTH = 420;
const LABEL_WIDTH = 185;
const BAR_WIDTH_MAX = 200;
const TOP = 74;
const LINE = 15;

/** Draws a panel of horizontal bars for each load. All panels have the same scale, and a line at 1. */
export function chartOf(panels: readonly Panel[]): string {
  const unit = BAR_WIDTH_MAX / Math.max(1, ...panels.flatMap(({ bars }) => bars.map(({ gain }) => gain)));
  const elements = [text(16, 44, "The estimate is from the CPU time of the busiest node. It is not a measured rate.")];
  let [top, bottom] = [TOP, TOP];
  for (const [at, { title, bars }] of panels.entries()) {
    if (at % COLUMNS === 0) top = bottom;
    const left = (at % COLUMNS) * PANEL_WIDTH;
    const x = left + LABEL_WIDTH;
    elements.push(
      `<g font-weight="bold">${text(left + 16, top, title)}</g>`,
      `<path d="M${(x + unit).toFixed(1)} ${top + 5}v${bars.length * LINE + 4}" stroke="#bbb"/>`,
    );
    for (const [row, { label, gain, isPeer }] of bars.entries()) {
      const y = top + 8 + row * LINE;
      elements.push(
        text(x - 8, y + 10, label, "end"),
        bar(x, y, gain * unit, isPeer ? "#d98a1f" : "#2563a8"),
        text(x + Math.max(gain, 1) * unit + 5, y + 10, factor(gain)),
      );
    }
    bottom = Math.max(bottom, top + (bars.length + 2) * LINE);
  }
  return svgOf("Estimated capacity, relative to the same system on three nodes with one shard", bottom, elements);
}
