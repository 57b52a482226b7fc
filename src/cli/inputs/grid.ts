// Reads --grid NAME=VALUES, and crosses the lists with each other and with the other inputs. The result is rows, which
// are generated as they are submitted. As in nested loops, the last name changes fastest.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { shellWord } from "../../text/shell/command-line.ts";
import { crossedInputKey } from "../../values/command-input.ts";
import { isRounded, objectInOrder } from "../../text/exact-json.ts";
import { limits } from "../../protocol/limits.ts";
import { count } from "../../text/format.ts";
import { usageError } from "../text/errors.ts";
import { crossedField } from "./input-file.ts";
import type { MapInputs } from "./inputs.ts";
import { isRow } from "./placeholders.ts";
import { parseDecimalRange, parseRange, type Range } from "./range.ts";

export interface Axis {
  readonly name: string;
  readonly ranges: readonly Range[];
  /** The values as they were typed. */
  readonly list: string;
}

type Cell = readonly [name: string, value: unknown];

const example = "For example: --grid rate=0.1..0.5..0.1 --grid model=small,large";
const separator = /(?<!\\),/;
const spacedNumbers = /^-?[\d.]+(?:\s+-?[\d.]+)+$/;

/** A command gets values as they are written. A function gets numbers, if all values of the name are numbers. */
export function parseGrid(words: readonly string[], isCommand: boolean): Axis[] {
  const axes = words.map((word) => parseAxis(word, isCommand));
  const twice = axes.find(({ name }, i) => axes.findIndex((one) => one.name === name) < i);
  if (!twice) return axes;
  throw usageError(`--grid has the name ${twice.name} twice.`, "Separate its values with commas.");
}

function parseAxis(word: string, isCommand: boolean): Axis {
  const [, name, list] = /^([\p{L}_][\p{L}\p{N}_-]*)=(.+)$/su.exec(word) ?? [];
  if (name === undefined || list === undefined)
    throw usageError(`--grid expects NAME=VALUES, but got "${word}".`, example);
  const values = list.split(separator).map((text) => text.trim().replaceAll("\\,", ","));
  const parts = values.map((text) => rangeOf(text, isCommand) ?? text);
  const isNumeric = !isCommand && parts.every((one) => typeof one !== "string" || isNumber(one));
  const ranges = parts.map((one) =>
    typeof one === "string" ? { items: [isNumeric ? Number(one) : one], size: 1 } : one,
  );
  return { name, ranges, list };
}

function rangeOf(value: string, isCommand: boolean): Range | undefined {
  const text = value.replace(/^\{(.*)\}$/, "$1");
  const range =
    parseRange(text, isCommand, "--grid") ?? parseDecimalRange(text, isCommand, "--grid");
  if (range || !/^[-+\d.e]*\d\.\.[-+\d.e]*$/i.test(text)) return range;
  throw usageError(`--grid: "${text}" is not a valid range.`, example);
}

function isNumber(text: string): boolean {
  return /^-?(?:(?:0|[1-9]\d*)(?:\.\d+)?|\.\d+)(?:e[-+]?\d+)?$/i.test(text) && !isRounded(text);
}

interface GridUse {
  readonly cwd: string;
  readonly isCommand: boolean;
  readonly isBash: boolean;
  readonly say: (notice: string) => void;
}

/** Finds the values that a shell would read differently. A program such as `find` may want a pattern itself. */
export async function checkGrid(axes: readonly Axis[], use: GridUse): Promise<void> {
  for (const { name, list } of axes) {
    const pattern = use.isCommand ? await matchingPattern(list, use) : undefined;
    if (pattern !== undefined) {
      const message = `--grid ${name}: ${shellWord(pattern)} matches files, but a grid does not expand patterns.`;
      const hint = `Use --input ${shellWord(pattern)} with {}, or list the files with commas.`;
      if (use.isBash)
        throw usageError(message, `${hint} To pass the pattern itself, put it in --rows.`);
      use.say(`${message} ${hint}`);
    }
    const splitsBrackets = isBalanced(list) && !list.split(separator).every(isBalanced);
    if (splitsBrackets || spacedNumbers.test(list)) {
      throw usageError(
        `--grid ${name}: only commas separate values, and brackets would be part of them.`,
        `Write a list as ${name}=1,2,3, and a comma in a value as \\,. Put a single value in the command.`,
      );
    }
  }
}

function isBalanced(text: string): boolean {
  return text.split(/[[({]/).length === text.split(/[\])}]/).length;
}

async function matchingPattern(
  list: string,
  { cwd, isBash }: GridUse,
): Promise<string | undefined> {
  // The commas of "*.{png,jpg}" belong to the pattern.
  for (const value of list.split(/(?<!\\),(?![^{]*\})/).map((text) => text.trim())) {
    if (!/[*?]|\[.+\]/.test(value)) continue;
    const { spelledGlob } = await import("./glob.ts");
    // A mere notice is not worth reading an entire tree.
    const pattern = isBash ? value : value.replaceAll("**", "*");
    // A value that cannot be expanded is plain text.
    const lists = await spelledGlob(pattern, cwd, () => {}).catch(() => []);
    if (lists.flat().some((path) => path !== value && existsSync(resolve(cwd, path)))) return value;
  }
  return undefined;
}

export function crossed(
  inputs: MapInputs | undefined,
  axes: readonly Axis[],
  isCommand: boolean,
): MapInputs {
  const sizes = axes.map(({ ranges }) => ranges.reduce((sum, { size }) => sum + size, 0));
  const size = sizes.reduce((product, one) => product * one, inputs?.size ?? 1);
  if (size > limits.tasksPerJobMax) {
    throw usageError(
      `--grid gives ${count(size)} tasks, but a job can have at most ${count(limits.tasksPerJobMax)}.`,
      "Use several jobs.",
    );
  }
  if (!inputs) return { items: points([], axes), size };
  async function* rows({ items }: MapInputs) {
    for await (const item of items) {
      const cells = cellsOf(item, isCommand);
      const [taken] = cells.find(([key]) => axes.some(({ name }) => name === key)) ?? [];
      if (taken !== undefined)
        throw usageError(`--grid: the inputs already have "${taken}".`, "Choose another name.");
      yield* points(cells, axes);
    }
  }
  return { ...inputs, items: rows(inputs), size: inputs.size === undefined ? undefined : size };
}

function cellsOf(item: unknown, isCommand: boolean): readonly Cell[] {
  if (isRow(item)) return Object.entries(item);
  if (!isCommand) return [[crossedField, item]];
  if (!Array.isArray(item)) return [[crossedInputKey, item]];
  return item.map((cell, i) => [String(i + 1), cell]);
}

function* points(cells: readonly Cell[], [axis, ...inner]: readonly Axis[]): Generator<object> {
  if (!axis) return yield objectInOrder(cells);
  for (const { items } of axis.ranges)
    for (const value of items) yield* points([...cells, [axis.name, value]], inner);
}
