using Quorate.Backup.Offline;
using Quorate.CommandLine;
using Quorate.Mvcc;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "hashkv": prints the hash of the keys' revisions in a database file, without changing the file (spec 07 §12.2).
/// </summary>
internal static class HashKvCommand
{
    private static readonly Flag<long> s_rev = Flag.Integer("rev", 0,
        "Last revision to include in the hash; 0 means the latest one");

    public static void Flags(FlagSet flags) =>
        flags.Add(s_rev);

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw new CommandException(ExitCodes.Error, $"accepts 1 arg(s), received {context.Arguments.Count}");
        }

        context.CheckFormat();
        try
        {
            KeyHash hash = new DatabaseInspector(context.Arguments[0], context.Timeout).HashKv(context.Flags.Get(s_rev));
            context.Print(
            [
                ("hash", "Hash", "hash", hash.Hash, $"{hash.Hash}"),
                ("hash revision", "Hash revision", "hashRevision", hash.HashRevision, $"{hash.HashRevision}"),
                ("compact revision", "Compact revision", "compactRevision", hash.CompactRevision, $"{hash.CompactRevision}"),
            ]);
            return ExitCodes.Success;
        }
        catch (EtcdException error)
        {
            throw new CommandException(ExitCodes.Error, error.Message.Replace("etcdserver: ", "", StringComparison.Ordinal));
        }
    }
}
