/** The rounds, rows and columns that a short run is limited to. main.ts passes its flags in these variables. */

const { BENCH_ROUNDS, BENCH_ROWS = "", BENCH_COLUMNS = "" } = process.env;

export function chosenRounds(planned: number): number {
  return BENCH_ROUNDS ? Math.min(planned, Number(BENCH_ROUNDS)) : planned;
}

/** Rows that come from the same load are measured together, so a run may have more than those that match. */
export function hasChosenRow(...titles: string[]): boolean {
  return titles.some((title) => new RegExp(BENCH_ROWS).test(title));
}

/** Every ratio needs the column `Skein`. */
export function isChosenColumn(title: string): boolean {
  return title === "Skein" || new RegExp(BENCH_COLUMNS).test(title);
}
