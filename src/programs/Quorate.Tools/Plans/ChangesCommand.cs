using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Plans;

/// <summary>
/// The command "changes". It lists the changes of the keys with a prefix, so that the operator finds the revision of a mistake.
/// </summary>
internal sealed class ChangesCommand(PrefixCommandContext context)
{
    private const int MaxCompactions = 10;

    private static readonly Flag<DateTimeOffset?> s_since = CommonFlags.Since.Select(since => since?.Time);
    private static readonly Flag<DateTimeOffset?> s_until = CommonFlags.Until.Select(until => until?.Time);
    private static readonly Flag<long?> s_sinceRevision =
        RevisionOrTime.RevisionFlag("since-revision", "First revision to show; by default, the oldest one");
    private static readonly Flag<long?> s_untilRevision =
        RevisionOrTime.RevisionFlag("until-revision", "Last revision to show; by default, the latest one");
    private static readonly Flag<bool> s_all = Flag.Boolean("all",
        $"Show all keys that changed in each revision, not only the first {ChangesOutput.KeysOfRevision}");

    private readonly ByteString _prefix = context.ReadPrefix();
    private readonly RevisionOrTime _since = RevisionOrTime.Read(context.Flags, s_sinceRevision, s_since);
    private readonly RevisionOrTime _until = RevisionOrTime.Read(context.Flags, s_untilRevision, s_until);
    private readonly ChangesOutput _output =
        new(context.Terminal, context.IsJson, context.Flags.Get(s_all), hasMarks: context.Backup is null);

    public static FlagSet Flags(FlagSet flags) =>
        flags.Add(s_since, s_sinceRevision, s_until, s_untilRevision, s_all, CommonFlags.SimpleOrJson);

    public static Task<int> RunAsync(PrefixCommandContext context) =>
        new ChangesCommand(context).ListAsync(CancellationToken.None);

    private async Task<int> ListAsync(CancellationToken cancellation)
    {
        if (_since.Revision > _until.Revision || _since.Time > _until.Time)
        {
            throw CommandException.BadArguments("the first change to show must not be later than the last one");
        }

        try
        {
            if (context.Backup is null)
            {
                await ReadClusterAsync(cancellation).ConfigureAwait(false);
            }
            else
            {
                context.Backup.ListChanges(_prefix, _since, _until, _output);
            }

            _output.EndRevision();
            _output.ExplainTimes();
        }
        finally
        {
            await context.Terminal.Output.FlushAsync(cancellation).ConfigureAwait(false);
        }

        if (_output.Revision == 0)
        {
            _output.Note($"No key with the prefix {GoText.Quote(_prefix.Span)} was changed in these revisions.");
        }

        return ExitCodes.Success;
    }

    private async Task ReadClusterAsync(CancellationToken cancellation)
    {
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, _prefix);
        long head = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        RevisionTimes times = await RevisionTimes.ReadAsync(client, cancellation).ConfigureAwait(false);
        long last = Math.Min(head, _until.Time is { } end ? times.Around(end) : _until.Revision ?? head);
        long first = _since.Revision ?? 1;
        if (_since.Time is { } start && times.BeginAfter(start))
        {
            _output.Note($"The members have no timestamps as far back as {TimeText.Text(start)}, so all changes are listed.");
        }
        else if (_since.Time is { } known)
        {
            first = times.Before(known) + 1;
        }

        for (int compactions = 0; ; compactions++)
        {
            try
            {
                await foreach (Event change in LiveChangeReader.ReadAsync(live, first, last, cancellation).ConfigureAwait(false))
                {
                    _output.Add(change, times.TimeOf(change.Kv.ModRevision));
                }

                return;
            }
            catch (EtcdCompactedException error) when (_output.Revision == 0 && compactions < MaxCompactions)
            {
                first = error.CompactRevision + 1;
                _output.Note($"The changes up to revision {error.CompactRevision} are compacted. "
                    + "`etcdutl changes --from` reads a backup.");
            }
            catch (EtcdException error) when (_output.Revision > 0)
            {
                throw new CommandException(ExitCodes.Error,
                    $"the list is incomplete: {error.Message}; continue with --since-revision {_output.Revision}");
            }
        }
    }
}
