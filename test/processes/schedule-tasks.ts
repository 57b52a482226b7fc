// The task of schedules.test.ts.

import { defineTask } from "skein";

export const measure = defineTask({ name: "measure", run: (text: string) => text.length });
