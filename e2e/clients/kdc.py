"""A Kerberos realm with MIT's KDC, all in one folder."""

import os
import socket
import subprocess
import time

import tools
from servers import free_ports


class Kdc:
    """Runs for the length of a `with` block. `keytabs` maps the name of each keytab to its principal."""

    def __init__(self, folder, realm, keytabs):
        tools.need("krb5-kdc", "krb5-admin-server", "krb5-user")
        self.folder, self.realm, self.keytabs, self.port = folder, realm, keytabs, free_ports(1)
        folder.mkdir()
        config = folder / "krb5.conf"
        config.write_text(CONFIG.format(realm=realm, port=self.port, folder=folder))
        self.java_option = f"-Djava.security.krb5.conf={config}"
        self.environment = {**os.environ, "KRB5_CONFIG": str(config), "KRB5_KDC_PROFILE": str(config),
                            "KRB5CCNAME": f"FILE:{folder}/tickets", "KRB5RCACHEDIR": str(folder),
                            "PATH": os.environ["PATH"] + ":/usr/sbin"}

    def login(self, keytab):
        """The text of a JAAS section that logs in with this keytab."""
        return ("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true useTicketCache=false "
                f'keyTab="{self.folder}/{keytab}.keytab" principal="{self.keytabs[keytab]}@{self.realm}";')

    def copy_key(self, source, target):
        """Adds the key of one keytab to another."""
        tools.run("kadmin.local", "ktadd", "-norandkey", "-k", self.folder / f"{target}.keytab", self.keytabs[source], env=self.environment)

    def jaas(self, name, **sections):
        """Writes a JAAS file in which each section logs in with a keytab."""
        path = self.folder / f"{name}.jaas"
        path.write_text("".join(f"{section} {{ {self.login(keytab)} }};\n" for section, keytab in sections.items()))
        return path

    def __enter__(self):
        tools.run("kdb5_util", "create", "-s", "-P", "secret", env=self.environment)
        script = "".join(f"addprinc -randkey {principal}\nktadd -k {self.folder}/{name}.keytab {principal}\n"
                         for name, principal in self.keytabs.items())
        tools.run("kadmin.local", input=script, env=self.environment)
        self.process = subprocess.Popen(["krb5kdc", "-n"], env=self.environment, stderr=subprocess.DEVNULL)
        for _ in range(200):
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", self.port)) == 0:
                    return self
            time.sleep(0.05)
        self.__exit__()
        raise RuntimeError(f"the KDC does not answer; see {self.folder}/log")

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


CONFIG = """\
[libdefaults]
  default_realm = {realm}
  dns_lookup_kdc = false
  dns_canonicalize_hostname = false
  qualify_shortname = ""
  rdns = false
  udp_preference_limit = 1
[realms]
  {realm} = {{
    kdc = 127.0.0.1:{port}
    kdc_listen = 127.0.0.1:{port}
    kdc_tcp_listen = 127.0.0.1:{port}
    database_name = {folder}/principals
    key_stash_file = {folder}/stash
  }}
[logging]
  kdc = FILE:{folder}/log
"""
