using Quorate.Backup.Archive;
using Quorate.Backup.Offline;
using Quorate.Backup.Stores;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "backup accept". When its cluster is restored or replaced, a backup begins a new series of files, which is named
/// like "history-0002". This command records that the new series replaces the earlier ones, so that "backup run --keep" may
/// delete those when they expire.
/// </summary>
internal static class BackupAcceptCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments is not [var location, var history])
        {
            throw CommandException.BadArguments("backup accept requires two arguments, the backup and its newest series");
        }

        using IBackupStore store = BackupStoreFlags.Open(context.Flags, location);
        BackupCatalog.Load(store).Find(history);
        using IDisposable claim = Claim(store);

        // This command is often run by root, in a folder that belongs to the user of the backup service. The file that records
        // the acceptance is given to that user, so that the service can read it.
        using DirectoryOwner? owner = Directory.Exists(location) ? DirectoryOwner.Of(Path.Join(location, history)) : null;
        BackupCatalog.Load(store).Accept(history, TimeProvider.System);
        owner?.Receive();
        Console.Out.WriteLine($"Accepted {history}. A backup with --keep deletes the earlier series once they expire.");
        return ExitCodes.Success;
    }

    private static IDisposable Claim(IBackupStore store)
    {
        try
        {
            return store.Claim();
        }
        catch (Backup.BackupException error)
        {
            throw new CommandException(ExitCodes.Error,
                $"{error.Message}\nStop the backup for this command, and start it again.");
        }
    }
}
