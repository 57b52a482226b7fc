// The dashboard's entry point. Read next: routes.tsx, api/queries.ts, shell/shell.tsx.

import { QueryCache, QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { RouterProvider } from "@tanstack/react-router";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { isUnauthorized } from "./api/client.ts";
import { noteLoggedOut } from "./api/logged-out.ts";
import { onLogin, reopen } from "./api/session.ts";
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
import "./style/past.css";
import "./style/apps.css";

applyTheme(currentTheme());
// The new session may be another person's, with another role.
onLogin(reopen);

const queries = new QueryClient({
  queryCache: new QueryCache({
    onError: (error) => {
      if (isUnauthorized(error)) noteLoggedOut();
    },
  }),
  // The client already retries and fails over.
  defaultOptions: { queries: { retry: false, staleTime: 500, refetchOnWindowFocus: true } },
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
