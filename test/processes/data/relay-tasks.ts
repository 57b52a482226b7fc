// The task of relay.test.ts.

import { defineTask } from "skein";

export const longText = defineTask({ name: "longText", run: (chars: number) => "x".repeat(chars) });
