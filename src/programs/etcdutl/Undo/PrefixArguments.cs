using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.Backup.Stores;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdutl.Commands;
using Quorate.Tools;

namespace Quorate.Etcdutl.Undo;

/// <summary>Reads the arguments that "changes" and "undo" share. Its methods throw a <see cref="CommandException"/>.</summary>
internal static class PrefixArguments
{
    /// <summary>A large page of keys, or a first write after an election, may take this long.</summary>
    private const string CommandTimeout = "30s";

    /// <summary>Adds the flags that say where the cluster and the backup are.</summary>
    public static void AddSources(FlagSet flags)
    {
        flags.Add("from", FlagSet.Kind.Text, "",
                "Read past revisions from the backup in this folder or at s3://BUCKET/PREFIX, instead of from the running "
                + "cluster")
            .Add("history", FlagSet.Kind.Text, "",
                "Backup series to read from --from, such as history-0001. A backup starts a new series "
                + "whenever the cluster is wiped or restored");
        StoreFlags.Add(flags);
        flags.Add(ConnectionFlags.Define(CommandTimeout));
    }

    /// <summary>The backup that the flags name; null if they name none.</summary>
    public static IBackupStore? OpenBackup(FlagSet flags)
    {
        if (flags.IsSet("from"))
        {
            return StoreFlags.Open(flags, flags.Text("from"));
        }

        var ofStore = new FlagSet();
        StoreFlags.Add(ofStore);
        return ofStore.All.Select(flag => flag.Name).Append("history").FirstOrDefault(flags.IsSet) is { } name
            ? throw CommandException.BadArguments($"--{name} needs --from")
            : null;
    }

    /// <summary>The prefix; empty if none is given.</summary>
    public static ByteString ReadPrefix(UtlContext context) => context.Arguments.Count <= 1
        ? ByteString.CopyFrom(GoText.ToBytes(string.Concat(context.Arguments)))
        : throw CommandException.BadArguments($"give one prefix, not {context.Arguments.Count} arguments");

    public static bool IsJson(FlagSet flags) => flags.Text("write-out") switch
    {
        "simple" => false,
        "json" => true,
        var other => throw new CommandException(ExitCodes.BadFeature,
            $"--write-out must be simple or json for this command, not {GoText.Quote(other)}"),
    };

    /// <summary>Reads a pair of flags of which at most one may be given. The value of a missing one is null.</summary>
    public static (long? Revision, DateTimeOffset? Time) ReadMoment(FlagSet flags, string revision, string time) =>
        flags.IsSet(revision) && flags.IsSet(time)
            ? throw CommandException.BadArguments($"give --{revision} or --{time}, not both")
            : (ReadRevision(flags, revision), ReadTime(flags, time));

    public static long? ReadRevision(FlagSet flags, string name) => flags.Integer(name) switch
    {
        > 0 and var revision => revision,
        _ when flags.IsSet(name) => throw CommandException.BadArguments($"--{name} must be a revision, which is at least 1"),
        _ => null,
    };

    public static async Task<EtcdClient> ConnectAsync(FlagSet flags)
    {
        EtcdClientOptions options = await SourceFlags.ReadAsync(flags, Environment.GetEnvironmentVariable).ConfigureAwait(false);
        return new EtcdClient(options with { MaxReceiveBytes = options.MaxReceiveBytes ?? LivePrefix.MaxAnswerBytes });
    }

    private static DateTimeOffset? ReadTime(FlagSet flags, string name) =>
        flags.IsSet(name) ? Moments.Parse(name, flags.Text(name), TimeProvider.System) : null;
}
