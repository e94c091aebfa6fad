using Quorate.Backup.Stores;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "backup extract": copies one file out of a backup, such as a base snapshot for "snapshot restore".
/// </summary>
internal static class BackupExtractCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments is not [var location, var name, var output])
        {
            throw CommandException.BadArguments(
                "backup extract requires three arguments: the backup, the name of a file in it, and the file to create");
        }

        using IBackupStore store = BackupStoreFlags.Open(context.Flags, location);
        long length = FileExtraction.Run(store, name, output);
        Console.Out.WriteLine($"Extracted {length} bytes to {output}.");
        return ExitCodes.Success;
    }
}
