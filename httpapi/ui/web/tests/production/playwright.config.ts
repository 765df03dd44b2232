import { defineConfig } from '@playwright/test';
import base from '../../playwright.config';

// `make e2e SUITE=production` runs this against the cluster of the production walkthrough.
export default defineConfig(base, { testDir: '.', testMatch: '*.production.ts', expect: { timeout: 60_000 } });
