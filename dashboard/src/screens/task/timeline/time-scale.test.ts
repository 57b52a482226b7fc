import { expect, test } from "vitest";
import { sweepOver, timeScale, type Span } from "./time-scale.ts";

const day = 86_400_000;
const span = (from: number, ms: number): Span => ({ from, to: from + ms });

test("a wait of days becomes a break, and the steps on both sides keep one scale", () => {
  const steps = [span(0, 100), span(3 * day, 200)];
  const { at, breaks } = timeScale(steps, steps);
  expect(breaks).toMatchObject([{ from: 100, to: 3 * day }]);
  [0, 0.3, 0.4, 1].forEach((share, i) =>
    expect(at([0, 100, 3 * day, 3 * day + 200][i] ?? 0)).toBeCloseTo(share),
  );
});

test("a long step is never compressed, nor is a pause that is shorter than the steps", () => {
  const steps = [span(0, day), span(day + 60_000, 10)];
  expect(timeScale(steps, steps).breaks).toEqual([]);
});

test("an event in the middle of a wait stays between two breaks", () => {
  const { breaks, at } = timeScale([span(0, 2 * day), span(day, 0)], []);
  expect([breaks.length, at(day), at(2 * day)]).toEqual([2, 0.5, 1]);
});

test("hundreds of waits leave most of the axis to the steps, in their order", () => {
  const steps = Array.from({ length: 500 }, (_, i) => span(i * day, 10));
  const { at } = timeScale(steps, steps);
  const places = steps.flatMap(({ from, to }) => [at(from), at(to)]);
  expect(places).toEqual(places.toSorted((a, b) => a - b));
  expect(steps.reduce((sum, { from, to }) => sum + at(to) - at(from), 0)).toBeCloseTo(0.6);
});

test("a timeline without any length has a position too", () => {
  expect(timeScale([span(5, 0)], []).at(5)).toBe(0);
});

test("a sweep finds the spans that touch each window, also a long one that began before all", () => {
  const spans = [span(30, 5), span(0, 100), span(10, 10), span(20, 0), span(90, 20)];
  const touching = sweepOver(spans);
  const windows = [span(5, 0), span(20, 0), span(21, 9), span(101, 0), span(200, 9)];
  const starts = windows.map((window) => touching(window).map(({ from }) => from));
  expect(starts).toEqual([[0], [0, 10, 20], [0, 30], [90], []]);
});
