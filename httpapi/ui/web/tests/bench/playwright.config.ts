import { defineConfig } from '@playwright/test';
import base from '../../playwright.config';

// Run with `npx playwright test -c tests/bench` after `make build`. Needs Linux.
export default defineConfig(base, { testDir: '.', testMatch: '*.bench.ts', timeout: 600_000 });
