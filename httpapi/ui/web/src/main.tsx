import { render } from 'preact';
import { shareLogin } from './api/token';
import { App } from './app/App';
import { startRouter } from './app/router';
import { LoginGate } from './auth/LoginGate';
import { startShortcuts } from './app/shortcuts';
import './styles/base.css';
import './styles/components.css';
import './styles/layout.css';

startRouter();
startShortcuts();
void shareLogin().then(() =>
  render(
    <LoginGate>
      <App />
    </LoginGate>,
    document.getElementById('app')!,
  ),
);
