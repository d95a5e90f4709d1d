import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.BookKeeper.DigestType;
import org.apache.bookkeeper.client.BookKeeperAdmin;
import org.apache.bookkeeper.client.LedgerHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.server.Main;
import org.apache.bookkeeper.server.conf.BookieConfiguration;

/** Three bookies of BookKeeper. A round creates a ledger, writes to it, and closes it. */
class Bookies extends Application {
    private static final byte[] PASSWORD = {};
    private final Map<Integer, Long> ledgers = new HashMap<>();
    private final BookKeeper client;

    Bookies() throws Exception {
        ServerConfiguration shared = new ServerConfiguration();
        settings().forEach((key, value) -> shared.setProperty((String) key, value));
        expect(true, BookKeeperAdmin.initNewCluster(shared), "a new cluster");
        for (String name : List.of("one", "two", "three")) {
            ServerConfiguration config = new ServerConfiguration(shared);
            config.setAllowLoopback(true).setListeningInterface("lo").setAdvertisedAddress("127.0.0.1");
            config.setJournalDirName(folder(name + "/journal").toString());
            config.setLedgerDirNames(new String[] {folder(name + "/ledgers").toString()});
            try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                config.setBookiePort(free.getLocalPort());
            }
            Main.buildBookieServer(new BookieConfiguration(config)).start();
        }
        client = new BookKeeper(new ClientConfiguration(shared));
    }

    @Override
    void work(int round) throws Exception {
        try (LedgerHandle ledger = client.createLedger(3, 2, DigestType.CRC32, PASSWORD)) {
            ledger.addEntry(("entry" + round).getBytes());
            ledgers.put(round, ledger.getId());
        }
    }

    @Override
    void verify(List<Integer> rounds) throws Exception {
        for (int round : rounds) {
            try (LedgerHandle ledger = client.openLedgerNoRecovery(ledgers.get(round), DigestType.CRC32, PASSWORD)) {
                expect(true, ledger.isClosed(), "the ledger is closed");
                expect("entry" + round, new String(ledger.readLastEntry().getEntry()), "its entry");
            }
        }
    }
}
