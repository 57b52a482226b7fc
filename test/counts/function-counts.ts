// Reduces V8's call counters to what one unit of work runs, and compares that with a recorded list.

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect } from "vitest";
import { compareWithList, type Counts, sumOf } from "./recorded-list.ts";

export interface Called {
  readonly url: string;
  readonly name: string;
  readonly offset: number;
  readonly count: number;
}

const margins = { functions: 1.02, calls: 1.05 };

/**
 * The machine's speed decides what these modules run, so they are left out. A slow commit travels as a message instead
 * of through the mailbox, and a busy loop samples its lag ten times as often.
 */
const dependsOnSpeed =
  /^(journal\/sqlite\/(mailbox|writer)|lib\/(thread-calls|deadline)|.*\/loop-lag)$/;

/** Each sample has the calls during one unit. */
export function expectRecorded(list: string, samples: readonly (readonly Called[])[]): void {
  const counts = typicalCounts(samples);
  const { recorded, why } = compareWithList(list, counts, totalsOf(counts));
  expect(counts.size, why).toBeLessThanOrEqual(recorded.size * margins.functions);
  expect(sumOf(counts), why).toBeLessThanOrEqual(sumOf(recorded) * margins.calls);
  expect(counts.size, "The probe is broken, or the list is outdated").toBeGreaterThan(
    recorded.size * 0.8,
  );
}

/** Returns the calls by "module function". A function's lower quartile leaves out periodic work. */
function typicalCounts(samples: readonly (readonly Called[])[]): Counts {
  const byPlace = new Map<string, Called[]>();
  for (const one of samples.flat().sort((a, b) => a.offset - b.offset || b.count - a.count)) {
    const place = `${one.url} ${one.offset} ${one.name}`;
    byPlace.set(place, [...(byPlace.get(place) ?? []), one]);
  }
  const counts: Counts = new Map();
  for (const descending of byPlace.values()) {
    const typical = descending[Math.floor(0.75 * samples.length)];
    if (!typical || dependsOnSpeed.test(moduleOf(typical))) continue;
    // The bundler numbers equal names.
    let name = `${moduleOf(typical)} ${typical.name.replace(/(?<=[a-z])\d+$/, "") || "(anonymous)"}`;
    while (counts.has(name)) name += "'";
    counts.set(name, typical.count);
  }
  return counts;
}

const modulesByBundle = new Map<string, RegExpExecArray[]>();

/** A comment precedes each module of a bundle. Generated code has no URL. */
function moduleOf({ url, offset }: Called): string {
  if (!url.includes("/bundles/"))
    return url.split("node_modules/")[1] ?? (basename(url) || "(generated)");
  const modules = modulesByBundle.get(url) ?? [
    ...readFileSync(url.startsWith("file:") ? new URL(url) : url, "utf8").matchAll(
      /^\/\/ (?:dist|node_modules)\/(\S+)\.\w+$/gm,
    ),
  ];
  modulesByBundle.set(url, modules);
  return modules.findLast(({ index }) => index <= offset)?.[1] ?? basename(url);
}

function totalsOf(counts: Counts): string[] {
  const subjects = new Map<string, Counts>();
  for (const [name, calls] of counts) {
    const subject = /^(master\/\w+|core\/(jobs|placement)|[^/ ]+)/.exec(name)?.[0] ?? "";
    subjects.set(subject, (subjects.get(subject) ?? new Map<string, number>()).set(name, calls));
  }
  const totalOf = ([name, own]: [string, Counts]) =>
    `${name}: ${own.size} functions, ${sumOf(own)} calls`;
  return [totalOf(["total", counts]), ...[...subjects].map(totalOf).sort()];
}
