using Quorate.Backup.Archive;
using Quorate.Backup.Stores;
using Quorate.Backup.Verification;
using Quorate.CommandLine;
using Quorate.Protocol.GoSyntax;
using Quorate.Tools;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "backup verify": checks that no file of a backup is missing or damaged, and that its keys match the hashes that
/// the cluster reported during the backup.
/// </summary>
internal static class BackupVerifyCommand
{
    /// <summary>The exit code for a backup whose only fault is its age.</summary>
    private const int WholeButOld = 6;

    private static readonly Flag<TimeSpan?> s_maxAge = Flag.Text("max-age", "2d",
        "Fail if the newest data in the backup is older than this, such as 10m; 0 means no limit, as for an archive")
        .Select(ParseMaxAge);

    public static void Flags(FlagSet flags) => BackupStoreFlags.Add(flags.Add(s_maxAge));

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("backup verify requires exactly one argument, the location of the backup");
        }

        TimeSpan? maxAge = context.Flags.Get(s_maxAge);
        using IBackupStore store = BackupStoreFlags.Open(context.Flags, context.Arguments[0]);
        using var progress = new ConsoleProgress(line => UtlContext.Log.Info(line));
        BackupCheck.Result result = BackupCheck.Run(BackupCatalog.Load(store), maxAge, TimeProvider.System,
            line => progress.Interrupt(() => Console.Out.WriteLine(line)), progress.Show);
        if (result.Faults.Count > 0)
        {
            IReadOnlyList<string> faults = result.All;
            throw new CommandException(ExitCodes.Error,
                $"{faults.Count} {(faults.Count == 1 ? "fault" : "faults")} in {store.Location}:\n{string.Join('\n', faults)}");
        }

        if (result.Staleness is { } staleness)
        {
            throw new CommandException(WholeButOld,
                $"{store.Location} is whole, but {staleness}. To check an archive, pass --max-age=0");
        }

        return ExitCodes.Success;
    }

    private static TimeSpan? ParseMaxAge(string text) =>
        Durations.TryParse(text, out TimeSpan age) && age == TimeSpan.Zero ? null : BackupRunCommand.ParseDays("max-age", text);
}
