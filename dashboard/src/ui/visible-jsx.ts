// React's JSX runtime, with all text made safe to show. vite.config.ts sends every element through it.
//
// React keeps markup from having an effect, but not a right-to-left override. The masters' sentences quote
// errors and labels, so one could reverse Skein's own words. The data stays exact, for filters and for copying.

import type { ElementType, Key, ReactElement } from "react";
import * as react from "react/jsx-runtime";
import { unseen, visibleLines } from "../../../src/text/visible-text.ts";

type Props = Record<string, unknown>;

export const { Fragment } = react;

export function jsx(type: ElementType, props: Props, key?: Key): ReactElement {
  return react.jsx(type, visibleProps(props), key);
}

export function jsxs(type: ElementType, props: Props, key?: Key): ReactElement {
  return react.jsxs(type, visibleProps(props), key);
}

/** The compiler makes these props for this one element, so they can be changed in place. */
function visibleProps(props: Props): Props {
  for (const name of ["children", "title", "aria-label"]) {
    if (name in props) props[name] = visible(props[name]);
  }
  return props;
}

function visible(value: unknown): unknown {
  if (typeof value === "string") return unseen.test(value) ? visibleLines(value) : value;
  return Array.isArray(value) ? value.map(visible) : value;
}
