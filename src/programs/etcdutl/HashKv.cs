using Quorate.CommandLine;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Storage.Bolt;

namespace Quorate.Etcdutl;

/// <summary>hashkv: the hash of a file's history. The file stays as it is (spec 07 §12.2).</summary>
internal static class HashKv
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw new CommandException(ExitCodes.Error, $"accepts 1 arg(s), received {context.Arguments.Count}");
        }

        try
        {
            // Opened for writing, an empty file would become a new database.
            SnapshotStatus.Open(context).Dispose();
            using Backend backend = SnapshotStatus.Explain(() =>
                Backend.Open(new PrivateFiles(context.Flags.Duration("timeout")), context.Arguments[0],
                new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true }));
            var keyspace = new Keyspace(backend, new Lessor(backend, TimeProvider.System, 1));
            KeyHash hash = keyspace.HashKv(context.Flags.Integer("rev"));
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
