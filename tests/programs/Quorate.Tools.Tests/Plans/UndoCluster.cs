using System.Text;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdutl;
using Quorate.Etcdutl.Commands;
using Quorate.Testing;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests.Plans;

/// <summary>
/// Runs a member inside the test process, and runs the commands "etcdutl changes" and "etcdutl undo" against it.
/// </summary>
/// <param name="owned">Resources that are disposed together with this object.</param>
internal sealed class UndoCluster(EtcdClient client, IAsyncDisposable? owned = null) : IAsyncDisposable
{
    public EtcdClient Client => client;

    /// <summary>Supplies the answer when etcdutl asks for confirmation. If null, etcdutl runs as if it had no terminal.</summary>
    public Func<Task<string>>? Operator { get; set; }

    /// <summary>Called for each line that a command writes to standard output.</summary>
    public Func<string, Task>? OnLine { get; set; }

    public static async Task<UndoCluster> StartAsync(params (string Name, string Value)[] flags)
    {
        EtcdTestCluster cluster = await EtcdTestCluster.StartAsync(configure: options =>
            Array.ForEach(flags, flag => options.Flags[flag.Name] = flag.Value));
        return new UndoCluster(cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) }), cluster);
    }

    /// <summary>Runs a command. If it fails, its error message is appended to the returned error text.</summary>
    public Task<(int Code, string Output, string Error)> RunAsync(params string[] words) => Task.Run(async () =>
    {
        (UtlCommand? command, _, IReadOnlyList<string> rest) = UtlProgram.Table.Find(words);
        FlagSet flags = UtlProgram.Table.FlagsOf(command!);
        var context = new UtlContext(flags, flags.Parse(rest, out _));
        flags.Set("endpoints", client.Options.Endpoints[0]);
        flags.Set("dial-timeout", "30s");
        using var output = new WatchedWriter(OnLine);
        using var error = new StringWriter { NewLine = "\n" };
        using Keyboard? keyboard = Operator is null ? null : new Keyboard(Operator);
        var terminal = new CommandStreams(output, error, keyboard);
        try
        {
            int code = await PrefixCommands.RunAsync(context, terminal,
                words[0] == "undo" ? UndoCommand.RunAsync : ChangesCommand.RunAsync);
            return (code, output.ToString(), error.ToString());
        }
        catch (Exception failure) when (failure is CommandException or EtcdException or Backup.BackupException)
        {
            return ((failure as CommandException)?.ExitCode ?? 1, output.ToString(), $"{error}{failure.Message}");
        }
    });

    /// <summary>Runs an etcdutl command, asserts that it succeeds, and returns its standard output.</summary>
    public async Task<string> OutputAsync(params string[] words)
    {
        (int code, string output, string error) = await RunAsync(words);
        Assert.True(code == 0, output + error);
        return output;
    }

    /// <summary>
    /// Returns the arguments of each etcdutl command that the given output suggests running next. Quoted arguments are not
    /// supported.
    /// </summary>
    public static string[][] CommandsIn(string output) => [.. output.Split('\n')
        .Where(line => line.StartsWith("  etcdutl ", StringComparison.Ordinal)).Select(line => line.Trim().Split(' ')[1..])];

    /// <summary>Puts pairs such as "key=value", each in its own revision, and returns the last revision.</summary>
    public async Task<long> PutAsync(params string[] pairs)
    {
        long revision = 0;
        foreach (string[] pair in pairs.Select(pair => pair.Split('=')))
        {
            revision = await Client.PutAsync(pair[0], pair[1]);
        }

        return revision;
    }

    /// <summary>Puts <c>count</c> keys named /p/0000, /p/0001 and so on, and returns the last revision.</summary>
    public Task<long> PutManyAsync(int count, string value = "v") =>
        PutAsync([.. Enumerable.Range(0, count).Select(number => $"/p/{number:D4}={value}")]);

    /// <summary>All keys, as "key=value key=value@lease".</summary>
    public async Task<string> StateAsync() => string.Join(' ', (await Client.GetPrefixAsync("")).Select(pair =>
        $"{Encoding.UTF8.GetString(pair.Key.Span)}={Encoding.UTF8.GetString(pair.Value.Span)}"
        + (pair.Lease == 0 ? "" : $"@{pair.Lease}")));

    public ValueTask DisposeAsync() => owned?.DisposeAsync() ?? default;

    private sealed class Keyboard(Func<Task<string>> answer) : TextReader
    {
        public override string ReadLine() => answer().GetAwaiter().GetResult();
    }

    private sealed class WatchedWriter(Func<string, Task>? onLine) : StringWriter
    {
        public override void WriteLine(string? value)
        {
            Write($"{value}\n");
            onLine?.Invoke(value!).GetAwaiter().GetResult();
        }
    }
}
