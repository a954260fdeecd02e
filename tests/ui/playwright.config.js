import { defineConfig } from "@playwright/test";
import { REMOTE } from "./fixtures.js";

export default defineConfig({
  // Each test runs up to three peers beside the browser.
  workers: 1,
  forbidOnly: true,
  reporter: "list",
  timeout: 180_000,
  expect: { timeout: 45_000 },
  use: {
    actionTimeout: 45_000,
    viewport: { width: 1200, height: 800 },
    // A zone other than UTC shows mistakes in the conversion of times.
    timezoneId: "Asia/Kolkata",
    screenshot: "only-on-failure",
    launchOptions: {
      executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
      args: [`--host-resolver-rules=MAP ${REMOTE} 127.0.0.1`],
    },
  },
});
