using Quorate.Diagnostics.Files;

namespace Quorate.Backup.Stores;

/// <summary>Copies one file out of a store, decrypted and unpacked.</summary>
internal static class FileExtraction
{
    /// <summary>
    /// Copies a stored file to a new file that only its owner may read. The output appears only if the stored file was read to
    /// its end without an error.
    /// </summary>
    /// <param name="name">The name in the store, with or without the suffixes of compression and encryption.</param>
    /// <returns>The bytes written.</returns>
    /// <exception cref="BackupException">The store has no such file, or the output exists.</exception>
    public static long Run(IBackupStore store, string name, string output)
    {
        if (output.Length == 0 || Path.Exists(output))
        {
            throw BackupException.InvalidArgument($"\"{output}\" cannot be the output: name a file that does not exist yet");
        }

        string plainName =
            StoredFileNames.WithoutSuffix(StoredFileNames.WithoutSuffix(name, EncryptedStore.Suffix), CompressedStore.Suffix);
        string[] names = [.. store.List(StoredFileNames.HistoryPrefix).Select(file => file.Name)];
        if (!names.Contains(plainName))
        {
            string[] snapshots = [.. names.Where(each => each.EndsWith(".db", StringComparison.Ordinal))];
            throw new BackupException($"{store.Location} has no file {name}"
                + (snapshots.Length == 0 ? "" : $". Its base snapshots are:\n{string.Join('\n', snapshots)}"));
        }

        string unfinished = $"{output}.{Path.GetRandomFileName()}";
        using Stream source = store.Open(plainName);
        try
        {
            long length;
            using (FileStream file = FolderOperations.Create(unfinished))
            {
                source.CopyTo(file);
                FileSync.Run(file);
                length = file.Length;
            }

            File.Move(unfinished, output, overwrite: false);
            FolderOperations.SyncNames(Path.GetDirectoryName(Path.GetFullPath(output))!);
            return length;
        }
        finally
        {
            FolderOperations.TryCleanUp(() => File.Delete(unfinished));
        }
    }
}
