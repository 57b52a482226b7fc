// Paging and filter options for list commands. A truncated list always says that it is truncated (P8).

import type { Command } from "commander";
import type { Page } from "../../client/index.ts";
import { isTerm } from "../../protocol/filter-fields.ts";
import type { Cli } from "./cli.ts";
import { count } from "../../text/format.ts";
import { pairs, wholeNumber } from "./options.ts";

/** The largest page that a master returns. */
const pageMax = 1_000;

interface PageQuery {
  readonly limit: number;
  readonly cursor?: string;
}

type Fetched<Item> = Omit<Page<Item>, "partial"> & { readonly partial?: string | undefined };

/** Fetches pages until it has `limit` items or the list ends. */
export async function take<Item>(
  limit: number,
  page: (query: PageQuery) => Promise<Fetched<Item>>,
): Promise<Page<Item>> {
  const items: Item[] = [];
  for (let cursor: string | null = null; ;) {
    const size = Math.min(pageMax, limit - items.length);
    const got: Fetched<Item> = await page({ limit: size, ...(cursor === null ? {} : { cursor }) });
    items.push(...got.items);
    cursor = got.nextCursor;
    if (cursor === null || items.length >= limit || got.items.length === 0) {
      const partial = got.partial === undefined ? {} : { partial: got.partial };
      return { items, total: got.total, nextCursor: cursor, ...partial };
    }
  }
}

/**
 * Reports on stderr that a list is incomplete. This applies to --json too, which a script could take as
 * complete.
 */
export function sayPart(cli: Cli, page: Page<unknown>, what: string, limit: number): void {
  if (page.partial !== undefined) cli.say(cli.err.dim(page.partial));
  if (page.items.length >= page.total) return;
  const shown = `${count(page.items.length)} of ${count(page.total)} ${what}`;
  const more = `--limit ${Math.min(page.total, limit * 10)}`;
  cli.say(cli.err.dim(`${shown} are shown; ${more} shows more.`));
}

export function printPage(cli: Cli, page: Page<unknown>, what: string, limit: number): void {
  cli.json(page);
  sayPart(cli, page, what, limit);
}

export interface FilterOptions {
  readonly state?: readonly string[];
  readonly queue?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly worker?: string;
  readonly pool?: string;
  readonly filter?: string;
}

const filterHelp = "filter terms: state:failed !queue:night label.team=x created>2h";

export function filterOption(command: Command, help = filterHelp): Command {
  return command.option("--filter <terms>", help);
}

export function labelOption(command: Command, text: string): Command {
  return command.option("--label <name=value>", text, pairs);
}

/** Combines a list command's options into one filter, if any are set. */
export function filterQuery(options: FilterOptions): { readonly filter?: string } {
  const { state, queue, worker, pool, label = {}, filter } = options;
  const fields = { queue, worker, pool };
  const terms = [
    state === undefined ? [] : isTerm("state", ...state),
    Object.entries(fields).map(([name, value]) => (value === undefined ? [] : isTerm(name, value))),
    Object.entries(label).map(([name, value]) => isTerm(`label.${name}`, value)),
    filter ?? [],
  ].flat(2);
  return terms.length === 0 ? {} : { filter: terms.join(" ") };
}

/** The options of a command that changes all jobs that match a filter. */
export function bulkOptions(command: Command): Command {
  return filterOption(command).option(
    "--expect <n>",
    "with --filter: proceed only if exactly this many jobs match",
    wholeNumber(0),
  );
}
