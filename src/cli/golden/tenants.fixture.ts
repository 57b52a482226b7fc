// The fake cluster's response to the erasure of a tenant.

import type { ErasureView } from "../../protocol/routes/tenant-routes.ts";
import type { FakeRoutes } from "../fakes.fixture.ts";

const erased: ErasureView = {
  tenant: "acme",
  done: true,
  jobs: 1_204,
  schedules: 1,
  outboxRows: 0,
  copiesExpireAt: "2027-03-10T09:00:00.000Z",
};

export const tenantRoutes: FakeRoutes = { "POST /v1/tenants:erase": () => erased };
