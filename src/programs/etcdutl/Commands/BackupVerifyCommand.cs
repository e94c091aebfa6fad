using Quorate.Backup.Archive;
using Quorate.Backup.Stores;
using Quorate.Backup.Verification;
using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "backup verify": checks that no file of a backup is missing or damaged, and that its keys match the hashes that
/// the cluster reported during the backup.
/// </summary>
internal static class BackupVerifyCommand
{
    private static readonly Flag<TimeSpan?> s_maxAge = Flag.Text("max-age", "",
        "Fail if the newest data in the backup is older than this, such as 10m. With this flag, verification also fails if the "
        + "cluster was wiped or replaced and you have not confirmed that with \"backup accept\"")
        .IfSet(text => BackupRunCommand.ParseDays("max-age", text));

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
        IReadOnlyList<string> faults = BackupCheck.Run(BackupCatalog.Load(store), maxAge, TimeProvider.System,
            line => progress.Interrupt(() => Console.Out.WriteLine(line)), progress.Show);
        return faults.Count == 0 ? ExitCodes.Success : throw new CommandException(ExitCodes.Error,
            $"{faults.Count} {(faults.Count == 1 ? "fault" : "faults")} in {store.Location}:\n{string.Join('\n', faults)}");
    }
}
