// Who may use a route or a socket (D7). Each of them names one of these lists, or a list of its own.

import type { May } from "../route.ts";

export const may = {
  view: ["viewer", "submitter", "operator", "admin"],
  submit: ["submitter", "operator", "admin"],
  operate: ["operator", "admin"],
  administer: ["admin"],
  work: ["worker", "master"],
  replicate: ["master"],
} as const satisfies Record<string, May>;
