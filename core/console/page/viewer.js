// SPDX-License-Identifier: Apache-2.0
// The viewer's login. The page keeps only the session's id, which its other tabs share; it sets no cookie.

const viewer = {
  onchange: null, // the user has logged in or out

  login: null, // {session, user}
  ways: null, // what the node offers: the answer of api/v1/viewer

  identity() {
    return this.login ? `Session ${this.login.session}` : 'anonymous';
  },

  restore() {
    try {
      this.login = JSON.parse(localStorage.getItem('kraft-login'));
    } catch {
      this.login = null; // the browser may forbid storage
    }
    this.draw();
  },

  remember(login) {
    this.login = login;
    try {
      if (login) localStorage.setItem('kraft-login', JSON.stringify(login));
      else localStorage.removeItem('kraft-login');
    } catch {
      // The login then lasts as long as this page.
    }
    this.draw();
  },

  draw() {
    byId('viewer').hidden = !this.login && !this.canLogIn();
    patch(byId('viewer'), [el('span', {class: 'name', title: this.login?.user ?? ''}, this.login?.user ?? ''),
      this.login ? button('Log out', () => this.logOut(), {class: 'button small'}) : this.logInButton()]);
  },

  async explore() {
    this.ways = await get('viewer', {});
    document.body.toggleAttribute('data-actions', this.ways.actions);
    this.draw();
  },

  canLogIn() {
    return Boolean(this.ways?.password_login || this.ways?.token_login);
  },

  logInButton() {
    return button('Log in', () => this.withLogin(() => {}), {class: 'button small'});
  },

  // Goes on at once, or after the viewer has logged in.
  withLogin(proceed) {
    if (this.login || !this.canLogIn()) return proceed();
    const dialog = showDialog('Log in', el('p', {}, 'Use a SASL user of this cluster. Its rights then apply.'), this.form(this.ways, () => {
      dialog.close();
      proceed();
    }));
    dialog.className = 'narrow';
    return dialog.querySelector('input').focus();
  },

  async logOut() {
    await get('logout', {}).catch(() => {}); // a node that is gone has lost its sessions
    this.remember(null);
    this.onchange();
  },

  async logIn({user, password, token}) {
    const basic = () => btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)));
    const answer = await get('login', {}, token ? `Bearer ${token.replace(/[^!-~]/g, '')}` : `Basic ${basic()}`);
    this.remember({session: answer.session, user: answer.user});
    this.onchange();
  },

  form({password_login: byPassword, token_login: byToken}, done = () => {}) {
    const field = (label, name, type, autocomplete) =>
      el('label', {}, label, el('input', {class: 'field', name, type, autocomplete, spellcheck: false, ...byPassword && byToken ? {} : {required: ''}}));
    const problem = el('p', {class: 'critical', role: 'alert'}), submit = el('button', {class: 'button primary'}, 'Log in');
    const form = el('form', {id: 'login'},
      ...byPassword ? [field('User', 'user', 'text', 'username'), field('Password', 'password', 'password', 'current-password')] : [],
      ...byToken ? [field(byPassword ? 'Or an OAuth token' : 'OAuth token', 'token', 'password', 'off')] : [], submit, problem);
    form.onsubmit = async event => {
      event.preventDefault();
      submit.disabled = true;
      await this.logIn(Object.fromEntries(new FormData(form))).then(done, error => {
        problem.textContent = error.code === 'malformed' ? 'Enter a user name and a password.' : explain(error);
        form.querySelector('[type=password]').select();
      });
      submit.disabled = false;
    };
    return form;
  },

  isObstacle: error => ['login_required', 'login_impossible', 'denied', 'records_off', 'no_authorizer'].includes(error.code),

  // Forgets the login if the node has refused it. The answer to a request from before the login says nothing about it.
  expire(error) {
    const expired = error.code === 'login_required' && Boolean(this.login) && error.identity === this.identity();
    if (expired) this.remember(null);
    return expired;
  },

  // One line, for a card among others.
  briefObstacle(error) {
    if (error.code !== 'login_required') return el('p', {class: 'empty'}, error.message);
    this.expire(error);
    return el('p', {class: 'empty'}, 'This needs a login.\u2003', this.logInButton());
  },

  // What to show in place of `subject`.
  obstacle(error, subject) {
    const titles = {login_required: `Log in to see ${subject}`, denied: `You may not see ${subject}`, records_off: 'Records are turned off',
      no_authorizer: 'Everybody may do everything'};
    const expired = this.expire(error);
    const node = el('div', {class: 'blank'}, el('h3', {}, titles[error.code] ?? `This node cannot show ${subject}`),
      el('p', {}, expired ? 'Your session has ended.' : error.message));
    if (error.code === 'login_required') {
      get('viewer', {}).then(ways => {
        node.append(this.form(ways));
        node.querySelector('input').focus();
      }, failure => node.append(el('p', {}, explain(failure))));
    }
    return node;
  },
};

viewer.restore();
window.onstorage = () => { // from another tab
  viewer.restore();
  viewer.onchange();
};
