using System.Text;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Archive;

/// <summary>The file "README.txt", which tells people and this program that a location holds a backup.</summary>
internal static class Readme
{
    private static string Text => $"""
        {OldText}
        Files that end with ".gz" are compressed with gzip, and those with ".enc" are encrypted.
        "etcdutl backup extract" copies one out as a plain file.

        """.ReplaceLineEndings("\n");

    /// <summary>The complete text of the file as version 0.2.0 wrote it.</summary>
    private static string OldText => """
        This folder is a backup of an etcd cluster, made by "etcdutl backup run".
        "etcdutl backup list", "verify" and "restore" read it. Each file "base-*.db" is a snapshot
        that "etcdutl snapshot restore" takes too. Do not change or rename anything in here.

        """.ReplaceLineEndings("\n");

    /// <summary>Whether the store has an undamaged "README.txt", or an undamaged "README", as version 0.2.0 named it.</summary>
    public static bool IsIn(IBackupStore store) =>
        store.ListTop().Where(StoredFileNames.IsReadme).Any(name => IsWhole(store, name));

    public static IEnumerable<string> FindDamaged(IBackupStore store) =>
        store.ListTop().Where(name => StoredFileNames.IsReadme(name) && !IsWhole(store, name));

    /// <summary>Writes "README.txt" if it is missing.</summary>
    public static void Write(IBackupStore store)
    {
        if (!store.ListTop().Contains(StoredFileNames.Readme))
        {
            using AtomicFileWriter file = store.Create(StoredFileNames.Readme);
            file.Write(Encoding.UTF8.GetBytes(Text));
            file.Complete();
        }
    }

    private static bool IsWhole(IBackupStore store, string name)
    {
        using Stream file = store.Open(name);
        var start = new byte[Text.Length + 1];
        string text = Encoding.UTF8.GetString(start, 0, file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false));
        return text == Text || text == OldText;
    }
}
