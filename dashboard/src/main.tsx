// The dashboard's entry point. Read next: routes.tsx, api/queries.ts, shell/shell.tsx.

import { QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { RouterProvider } from "@tanstack/react-router";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { noteLoggedOut } from "./api/logged-out.ts";
import { onSessionChange, reopen } from "./api/session.ts";
import { router } from "./routes.tsx";
import { applyTheme, currentTheme } from "./shell/theme.ts";
import "./style/base.css";
import "./style/shell.css";
import "./style/parts.css";
import "./style/screens.css";
import "./style/actions.css";
import "./style/jobs.css";
import "./style/timeline.css";
import "./style/schedules.css";
import "./style/services.css";
import "./style/point-in-time.css";
import "./style/apps.css";

applyTheme(currentTheme());
// The new session may be another person's, with another role.
onSessionChange((isLoggedIn) =>
  isLoggedIn ? reopen() : noteLoggedOut({ why: "You have logged out in another tab." }),
);

const queries = new QueryClient({
  defaultOptions: {
    // The client already retries and fails over.
    queries: { retry: false, staleTime: 500, refetchOnWindowFocus: true, networkMode: "always" },
    // By default, an action of an offline browser would wait in silence, and take effect whenever it is online again.
    mutations: { networkMode: "always" },
  },
});

const root = document.querySelector("#root");
if (root) {
  createRoot(root).render(
    <StrictMode>
      <QueryClientProvider client={queries}>
        <RouterProvider router={router} />
      </QueryClientProvider>
    </StrictMode>,
  );
}
