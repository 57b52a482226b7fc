// The fake cluster's answers about tokens.

import type { EndedTokensView, TokenView, WhoamiView } from "../../protocol/access/token-views.ts";
import { noon, type FakeRoutes } from "../fakes.fixture.ts";

const inAnHour = "2026-11-20T13:00:00.000Z";
const ana: TokenView = {
  name: "ana",
  role: "submitter",
  invitation: false,
  usesLeft: null,
  on: "cassini",
  by: "token",
  created: "2026-11-18T09:00:00.000Z",
  expires: null,
  state: "active",
  ended: null,
};
const ci = { ...ana, name: "ci", on: null, by: "ana", expires: "2027-02-16T09:00:00.000Z" };
const ben = { ...ana, name: "ben", on: null, invitation: true, usesLeft: 1, expires: inAnHour };

export const tokenRoutes: FakeRoutes = {
  "GET /v1/whoami": (): WhoamiView => ({
    ...ana,
    own: false,
    journalId: "ckqyr7wmahypc9kknwhn",
    pin: "5a".repeat(16),
    fingerprint: Buffer.alloc(32, 0x5a).toString("base64"),
    masters: ["https://10.0.0.5:7420"],
    package: { needsFixedName: false },
  }),
  "GET /v1/tokens": () => ({ items: [ana, ci, ben] }),
  "POST /v1/tokens": ({ body }): TokenView => {
    const { name = "invitation-3fa9", role, invitation = false, queues } = JSON.parse(body);
    const terms = invitation && { expires: inAnHour, usesLeft: role === "worker" ? null : 1 };
    const scope = role === "app" && { app: name, queues };
    return { ...ana, name, role, invitation, on: null, created: noon, ...terms, ...scope };
  },
  "POST /v1/leave": () => ({ name: "ana", done: true }),
  "DELETE /v1/tokens/ana": (): EndedTokensView => ({
    name: "ana",
    ended: [{ ...ana, state: "ended", ended: { by: "token", at: noon } }],
    jobs: [{ id: "77aa01c0d1e2f3a4", name: "render" }],
    jobsTotal: 1,
    made: [ci],
  }),
};
