// Filters and cursors for all lists. A cursor is opaque to clients and bound to its query. It holds a hash of
// the resource, filter and order, the position to resume, and the time of the first page. That time makes
// "younger than 2 h" mean the same on every page.

import { hash } from "node:crypto";
import { SkeinError } from "../../../protocol/errors.ts";
import type { FilterResource } from "../../../protocol/filter-fields.ts";
import { parseFilter, type Term } from "../../../protocol/filter.ts";

export interface ListQuery {
  readonly limit: number;
  readonly cursor?: string | undefined;
  readonly filter?: string | undefined;
  readonly sort?: string | undefined;
}

export interface ListScope {
  readonly resource: FilterResource;
  /** The job or worker that the list belongs to. */
  readonly of?: string | number;
  readonly wall: number;
  /** The pattern of a valid position in this list. */
  readonly position: RegExp;
}

export interface Listing {
  readonly terms: readonly Term[];
  readonly limit: number;
  /** Where the previous page ended. */
  readonly position: string | undefined;
  /** Returns the cursor that resumes at a position. */
  readonly next: (position: string) => string;
}

/** @throws SkeinError `bad_request` for an invalid filter, or a cursor from another query */
export function readListing(query: ListQuery, scope: ListScope): Listing {
  const { limit, cursor, filter, sort } = query;
  const { resource, of = "", wall } = scope;
  const bond = hash("sha256", JSON.stringify([resource, of, filter ?? "", sort ?? ""])).slice(
    0,
    12,
  );
  const from = cursor === undefined ? undefined : readCursor(cursor, bond, scope);
  const at = from?.wall ?? wall;
  return {
    terms: parseFilter(resource, filter, at),
    limit,
    position: from?.position,
    next: (position) => Buffer.from(`${bond}.${at.toString(36)}.${position}`).toString("base64url"),
  };
}

function readCursor(
  cursor: string,
  bond: string,
  { position }: ListScope,
): { readonly wall: number; readonly position: string } {
  const text = Buffer.from(cursor.slice(0, 1_000), "base64url").toString();
  const [, of = "", wall = "", at = ""] =
    /^([0-9a-f]{12})\.([0-9a-z]{1,11})\.(.*)$/s.exec(text) ?? [];
  if (of === "") {
    throw new SkeinError("bad_request", "cursor: invalid cursor.", {
      hint: "Use the nextCursor from the previous page, unchanged.",
    });
  }
  if (of !== bond || !position.test(at)) {
    throw new SkeinError("bad_request", "cursor: the cursor belongs to a different query.", {
      hint: "Use the same path, filter and sort as for the previous page, or start without a cursor.",
    });
  }
  return { wall: Number.parseInt(wall, 36), position: at };
}

export interface ListPage<Item> {
  readonly items: Item[];
  readonly total: number;
  readonly nextCursor: string | null;
  readonly partial?: string;
}

/** Cuts a page from a short list. `fitting` holds all matching items, sorted by position. */
export function pageOf<Item, View>(
  fitting: readonly Item[],
  listing: Listing,
  { isAfter, positionOf, view }: PageParts<Item, View>,
): ListPage<View> {
  const { position, limit, next } = listing;
  const rest = position === undefined ? fitting : fitting.filter((item) => isAfter(item, position));
  const items = rest.slice(0, limit);
  const last = items.at(-1);
  const nextCursor = rest.length > limit && last !== undefined ? next(positionOf(last)) : null;
  return { items: items.map(view), total: fitting.length, nextCursor };
}

export interface PageParts<Item, View> {
  readonly isAfter: (item: Item, position: string) => boolean;
  readonly positionOf: (item: Item) => string;
  readonly view: (item: Item) => View;
}
