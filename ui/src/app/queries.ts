import { QueryClient } from "@tanstack/react-query";
import { Problem } from "../api/http.ts";

/** Screens keep their data while the server does not respond, and requests are repeated. The stream of
 * changes keeps the lists up to date, so nothing asks again and again. */
export const queries = new QueryClient({
  defaultOptions: {
    queries: {
      staleTime: 30_000,
      networkMode: "always", // a mesh may run on this machine, without any network
      retry: (_, error) => error instanceof Problem && error.passing,
      retryDelay: (count) => Math.min(500 * 2 ** count, 5000),
    },
    mutations: { networkMode: "always" },
  },
});
