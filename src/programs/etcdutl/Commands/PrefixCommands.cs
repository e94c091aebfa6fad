using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Tools;
using Quorate.Tools.Plans;

namespace Quorate.Etcdutl.Commands;

/// <summary>Runs "changes" and "undo". Unlike in etcdctl, they can also read a backup.</summary>
internal static class PrefixCommands
{
    public static void ChangesFlags(FlagSet flags) => BackupHistorySource.AddFlags(AddConnection(ChangesCommand.Flags(flags)));

    public static void UndoFlags(FlagSet flags) => BackupHistorySource.AddUndoFlags(AddConnection(UndoCommand.Flags(flags)));

    public static int Run(UtlContext context, Func<PrefixCommandContext, Task<int>> command)
    {
        using var progress = new ConsoleProgress(line => UtlContext.Log.Info(line));
        using StreamReader? keyboard = Console.IsInputRedirected ? null : new StreamReader(StandardStreams.OpenInput());
        var terminal = new CommandStreams(Console.Out, Console.Error, keyboard, progress);
        return RunAsync(context, terminal, command).GetAwaiter().GetResult();
    }

    public static async Task<int> RunAsync(UtlContext context, CommandStreams terminal,
        Func<PrefixCommandContext, Task<int>> command)
    {
        using var backup = BackupHistorySource.Open(context.Flags);
        return await command(new PrefixCommandContext("etcdutl", context.Flags, context.Arguments, terminal,
            () => ConnectAsync(context.Flags))
        {
            Backup = backup,
        }).ConfigureAwait(false);
    }

    private static FlagSet AddConnection(FlagSet flags) => flags.Add(ConnectionFlags.Define(PrefixCommandContext.CommandTimeout));

    private static async Task<EtcdClient> ConnectAsync(FlagSet flags)
    {
        EtcdClientOptions options =
            await ConnectionFlagReader.ReadAsync(flags, Environment.GetEnvironmentVariable).ConfigureAwait(false);
        return new EtcdClient(options with { MaxReceiveBytes = options.MaxReceiveBytes ?? LivePrefixClient.MaxAnswerBytes });
    }
}
