using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The command "make-mirror": copies the keys with a prefix to another cluster, and then every change to them (spec 07 §11.1).
/// </summary>
internal static class MirrorCommand
{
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
    private static readonly Flag<bool> s_skipsLeased = Flag.Text("leased-keys", "permanent",
        "What to do with keys that have a lease at the source, such as locks: permanent (copy them without a lease, so that they "
        + "stay if the mirror stops), or skip")
        .Suggest("permanent", "skip").Where(text => text is "permanent" or "skip", "must be permanent or skip")
        .Select(text => text == "skip");
    private static readonly Flag<bool> s_delete = Flag.Boolean("delete",
        "Before the initial copy, delete the other keys under the destination prefix, except for those that have a lease there");
    private static readonly Flag<bool> s_allKeys =
        Flag.Boolean("all-keys", "Allow --delete without a prefix, which affects all keys at the destination");
    private static readonly Flag<TimeSpan> s_progress = Flag.Duration("progress", "0s",
        "Interval at which to print the source's revision that the destination has reached, if it has grown; 0 for never. Each "
        + "check counts the source's keys under the prefix");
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
        .Add(s_prefix, s_rev, s_maxTxnOps, s_destPrefix, s_noDestPrefix, s_skipsLeased, s_delete, s_allKeys, s_progress,
            s_destProfile, s_destCert, s_destKey, s_destCaCert, s_destInsecureTransport, s_destUser, s_destPassword);

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("make-mirror takes one destination argument");
        }

        long revision = context.Flags.Get(s_rev);
        bool deletes = context.Flags.Get(s_delete);
        if (deletes && revision > 1)
        {
            throw CommandException.BadArguments("give --delete or --rev, not both: only the initial copy shows what to delete");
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

        // Without --dest-prefix and --no-dest-prefix, the keys keep their prefix at the destination, even if --rev is set. Go's
        // etcdctl strips the prefix in that case, and so writes the changes to the wrong keys.
        ByteString target = to.Length == 0 && !hasNone ? from : ByteString.CopyFromUtf8(to);
        int maxOperations = (int)Math.Clamp(context.Flags.Get(s_maxTxnOps), 1, int.MaxValue);
        var keys = new MirroredKeys(from, target, context.Flags.Get(s_skipsLeased));
        var mirror = new Mirror(source, destination, keys, maxOperations, Console.Error);
        using var reports = new Timer(_ => context.Printer.Line($"{mirror.Applied}"), null, TimeSpan.FromSeconds(30),
            TimeSpan.FromSeconds(30));
        if (deletes)
        {
            var pruner = new MirrorPruner(source, destination, keys, Console.Error);
            long pruned = await pruner.PruneAsync(context.Flags.Get(s_allKeys)).ConfigureAwait(false);
            await mirror.CopyAsync(pruned).ConfigureAwait(false);
            revision = pruned + 1;
        }
        else if (revision <= 1)
        {
            var options = new RangeOptions { Limit = 1, KeysOnly = true };
            long head = (await source.AtAllowedRateAsync(() => source.RangeAsync(keys.Range, options), default)
                .ConfigureAwait(false)).Revision;
            await mirror.CopyAsync(head).ConfigureAwait(false);
            await mirror.WarnOfOtherKeysAsync().ConfigureAwait(false);
            revision = head + 1;
        }

        TimeSpan interval = context.Flags.Get(s_progress);
        MirrorProgress? progress = interval <= TimeSpan.Zero ? null
            : await MirrorProgress.BeginAsync(source, keys.Range, revision - 1).ConfigureAwait(false);
        using var ended = new CancellationTokenSource();
        Task reporting = progress?.ReportAsync(interval, context.Printer.Line, ended.Token) ?? Task.CompletedTask;
        try
        {
            await mirror.FollowAsync(revision, progress).ConfigureAwait(false);
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await reporting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return ExitCodes.Success;
    }
}
