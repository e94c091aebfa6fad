using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol.KeyValues;
using Quorate.Tools.Plans;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "export": writes the keys with a prefix to a JSON file that "import" can read.</summary>
internal static class ExportCommand
{
    private static readonly Flag<long> s_revision = Flag.Unsigned("rev", 0, "Revision to export; 0 means the latest one");
    public static readonly Flag<string> Out = Flag.Text("out", "-",
        "File to write; - is standard output. Its content is replaced only by a complete export that has keys")
        .Where(path => path.Length > 0 && !Directory.Exists(path), "must name a file");
    public static readonly Flag<string> Format =
        CommonFlags.SimpleOrJson.WithHelp("Output format: simple or json; both write JSON");

    public static FlagSet Flags(FlagSet flags) => flags.Add(s_revision, Out, Format);

    public static async Task<int> RunAsync(PrefixCommandContext context)
    {
        ByteString prefix = context.ReadPrefix();
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, prefix);
        long revision = context.Flags.Get(s_revision) is > 0 and var given ? given
            : (await live.ReadHeadAsync(default).ConfigureAwait(false)).Revision;
        string path = context.Flags.Get(Out);

        // When writing to a file, a signal only cancels the read, so that disposing the OutputFile can remove its partial file.
        using SignalCancellation? signals = path == "-" ? null : new SignalCancellation();
        using OutputFile? file = path == "-" ? null : new OutputFile(path);

        // Windows PowerShell decodes redirected output with the console's code page, which only ASCII survives.
        var writer = new ExportWriter(file?.Writer ?? context.Terminal.Output, prefix,
            isAscii: file is null && OperatingSystem.IsWindows());
        try
        {
            await foreach (KeyValue pair in live.ReadAsync(revision, mayAdvance: false, signals?.Token ?? default)
                .ConfigureAwait(false))
            {
                writer.Add(pair);
            }
        }
        catch (EtcdCompactedException)
        {
            throw new CommandException(ExitCodes.Error, $"the export failed, because revision {revision} has been compacted");
        }

        if (writer.Count == 0 && file is { ReplacesContent: true } && !IsEmptyExport(path))
        {
            throw new CommandException(ExitCodes.Error, $"no key begins with {GoText.Quote(prefix.Span)}, so {path} is kept; "
                + "check the prefix and the endpoints, or delete the file first");
        }

        writer.End();
        file?.Commit();

        // Leave out the summary if it would end up in the exported file. With "kubectl exec -t POD -- etcdctl export > FILE",
        // both output streams go to one terminal, and everything that it shows becomes the file.
        if (!(context.Terminal.MergesStreams && path is "-" or "/dev/stdout"))
        {
            await context.Terminal.Error.WriteLineAsync($"{new ExportSummary(writer.Count, revision, writer.Leased)}")
                .ConfigureAwait(false);
        }

        return ExitCodes.Success;
    }

    /// <summary>Such a file may be replaced, so that a regular export of a prefix that is still empty keeps working.</summary>
    private static bool IsEmptyExport(string path)
    {
        try
        {
            using FileStream stream = File.OpenRead(path);
            using ImportFile old = ImportParser.Parse(stream);
            return old.Count == 0;
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }
}
