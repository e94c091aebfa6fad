using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The command "make-mirror": copies the keys with a prefix to another cluster, and then every change to them (spec 07 §11.1).
/// </summary>
internal static class MirrorCommand
{
    /// <summary>The most bytes that one transaction of the first copy has, unless a single key is larger.</summary>
    private const int MaxBatchBytes = 512 << 10;

    private static readonly Flag<string> s_prefix = Flag.Text("prefix", "", "Mirror only the keys with this prefix");
    private static readonly Flag<long> s_rev = Flag.Integer("rev", 0,
        "Mirror only the changes from this revision on, and skip the initial copy of the existing keys. With 0 or 1, the "
        + "existing keys are copied first");
    private static readonly Flag<long> s_maxTxnOps = Flag.Integer("max-txn-ops", 128,
        "Maximum number of operations in a transaction at the destination");
    private static readonly Flag<string> s_destPrefix = Flag.Text("dest-prefix", "",
        "Prefix that replaces --prefix in the keys at the destination");
    private static readonly Flag<bool> s_noDestPrefix = Flag.Boolean("no-dest-prefix",
        "Strip the prefix given in --prefix from each key that is written to the destination");
    private static readonly Flag<string> s_destProfile = Flag.Text("dest-profile", "",
        "Profile with the CAs and the credentials for the destination");
    private static readonly Flag<string> s_destCert = Flag.Text("dest-cert", "",
        "File with the TLS client certificate for the destination");
    private static readonly Flag<string> s_destKey = Flag.Text("dest-key", "", "File with the private key of --dest-cert");
    private static readonly Flag<string> s_destCaCert = Flag.Text("dest-cacert", "",
        "File with the CA certificates that verify the destination's certificates");
    private static readonly Flag<bool> s_destInsecureTransport = Flag.Boolean("dest-insecure-transport",
        "Connect to the destination without TLS, unless its URL begins with https://. Without a scheme, --dest-cacert, "
        + "--dest-cert or --dest-profile also turns TLS on",
        initial: true);
    private static readonly Flag<string> s_destUser = Flag.Text("dest-user", "",
        "User to authenticate as at the destination, in the form NAME or NAME:PASSWORD");
    private static readonly Flag<string> s_destPassword = Flag.Text("dest-password", "", "Password of --dest-user");

    public static readonly CredentialFlags Destination =
        new(s_destProfile, s_destCert, s_destKey, s_destCaCert, s_destInsecureTransport, s_destUser, s_destPassword);

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("make-mirror", "[options] <destination>",
            "Copies keys to another cluster, and then keeps the copies up to date. The copies have no leases",
            "etcdctl make-mirror other.example.com:2379", Flags, RunAsync),
    ];

    private static void Flags(FlagSet flags) => flags
        .Add(s_prefix, s_rev, s_maxTxnOps, s_destPrefix, s_noDestPrefix, s_destProfile, s_destCert, s_destKey, s_destCaCert,
            s_destInsecureTransport, s_destUser, s_destPassword);

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("make-mirror takes one destination argument");
        }

        await using EtcdClient destination =
            await context.ConnectToDestinationAsync(context.Arguments[0], Destination).ConfigureAwait(false);
        await using EtcdClient source = await context.ConnectAsync().ConfigureAwait(false);
        string to = context.Flags.Get(s_destPrefix);
        bool hasNone = context.Flags.Get(s_noDestPrefix);
        if (to.Length > 0 && hasNone)
        {
            throw CommandException.BadArguments(
                "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
        }

        ByteString from = ByteString.CopyFromUtf8(context.Flags.Get(s_prefix));
        long revision = context.Flags.Get(s_rev);

        // Without --dest-prefix and --no-dest-prefix, the keys keep their prefix at the destination, even if --rev is set. Go's
        // etcdctl strips the prefix in that case, and so writes the changes to the wrong keys.
        ByteString target = to.Length == 0 && !hasNone ? from : ByteString.CopyFromUtf8(to);
        int maxOperations = (int)Math.Clamp(context.Flags.Get(s_maxTxnOps), 1, int.MaxValue);
        var mirror = new Mirror(destination, from, target, maxOperations);
        using var reports = new Timer(_ => context.Printer.Line($"{mirror.Applied}"), null, TimeSpan.FromSeconds(30),
            TimeSpan.FromSeconds(30));
        KeyRange range = KeyRange.Prefix((EtcdBytes)from.Memory);
        if (revision <= 1)
        {
            revision = (await source.RangeAsync(range, new RangeOptions { Limit = 1, KeysOnly = true }).ConfigureAwait(false))
                .Revision;
            await CopyAsync(source, mirror, range, revision).ConfigureAwait(false);
            revision++;
        }

        // The rest of the heap is for decoding and garbage.
        var ahead = new WatchReadAhead(Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, 2L << 30));
        await foreach (WatchBatch batch in ahead.ReadAsync(source.WatchAsync(range, new() { StartRevision = revision }))
            .ConfigureAwait(false))
        {
            foreach (IGrouping<long, WatchEvent> changes in batch.Events.GroupBy(change => change.Pair.ModRevision))
            {
                await mirror.ApplyAsync([.. changes]).ConfigureAwait(false);
            }
        }

        return ExitCodes.Success;
    }

    private static async Task CopyAsync(EtcdClient source, Mirror mirror, KeyRange range, long revision)
    {
        List<EtcdPair> batch = [];
        long bytes = 0;
        await foreach (EtcdPair pair in source.ReadAllAsync(range, 1000, revision).ConfigureAwait(false))
        {
            bytes += pair.Key.Length + pair.Value.Length;
            if (bytes > MaxBatchBytes)
            {
                await mirror.PutAsync(batch).ConfigureAwait(false);
                (batch, bytes) = ([], pair.Key.Length + pair.Value.Length);
            }

            batch.Add(pair);
        }

        await mirror.PutAsync(batch).ConfigureAwait(false);
    }

    private sealed class Mirror(EtcdClient destination, ByteString from, ByteString to, int mostOperations)
    {
        private readonly int _mostOperations = mostOperations;
        private int _batchSize = mostOperations;
        private long _applied;

        public long Applied => Interlocked.Read(ref _applied);

        /// <summary>
        /// Puts keys in as few transactions as the destination takes. Its limits may be lower than the defaults, so a refused
        /// transaction is halved. Only the refusal of a single key is an error.
        /// </summary>
        public async Task PutAsync(List<EtcdPair> pairs)
        {
            for (int done = 0; done < pairs.Count;)
            {
                Operation[] steps =
                    [.. pairs.Skip(done).Take(_batchSize).Select(pair => Operation.Put(KeyOf(pair.Key), pair.Value))];
                try
                {
                    await (steps.Length > 1 ? destination.CommitAsync(new EtcdTransaction().Then(steps))
                        : (Task)destination.PutAsync(KeyOf(pairs[done].Key), pairs[done].Value)).ConfigureAwait(false);
                    done += steps.Length;
                    Interlocked.Add(ref _applied, steps.Length);
                }
                catch (EtcdException error) when (steps.Length > 1
                    && error.Code is StatusCode.InvalidArgument or StatusCode.ResourceExhausted)
                {
                    _batchSize = steps.Length / 2;
                }
            }
        }

        /// <summary>Applies the changes of one revision, in a single transaction if the limit of operations allows it.</summary>
        public async Task ApplyAsync(WatchEvent[] changes)
        {
            foreach (WatchEvent[] part in changes.Chunk(_mostOperations))
            {
                Operation[] steps = [.. part.Select(change => change.IsDelete
                    ? Operation.Delete(KeyOf(change.Pair.Key))
                    : Operation.Put(KeyOf(change.Pair.Key), change.Pair.Value))];
                await destination.CommitAsync(new EtcdTransaction().Then(steps)).ConfigureAwait(false);
                Interlocked.Add(ref _applied, part.Length);
            }
        }

        /// <summary>Replaces the source prefix at the beginning of a key by the destination prefix.</summary>
        private EtcdBytes KeyOf(ReadOnlyMemory<byte> key) => (byte[])[.. to.Span, .. key.Span[from.Length..]];
    }
}
