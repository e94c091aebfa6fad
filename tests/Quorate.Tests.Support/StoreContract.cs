using Quorate.Backup.Stores;

namespace Quorate.Tests.Support;

/// <summary>Checks the behaviour that every backup store must have, wherever it keeps its files.</summary>
internal static class StoreContract
{
    /// <param name="store">Empty backup storage that is not yet opened for writing.</param>
    /// <param name="largeLength">The size in bytes of the largest file that the check writes.</param>
    public static void Check(IBackupStore store, int largeLength)
    {
        Assert.Empty(store.ListTop());
        using IDisposable claim = store.Claim();
        Assert.Empty(store.ListTop());
        Assert.Empty(store.Names());
        CheckNames(store);
        foreach (int length in (int[])[0, 1, largeLength])
        {
            CheckFile(store, $"history-0003/{length}", StoreExtensions.RandomBytes(length));
        }

        Assert.Empty(store.Names("history-0003/"));
    }

    private static void CheckNames(IBackupStore store)
    {
        string[] names = ["README", "history-0001/a", "history-0001/a-1", "history-0001/b", "history-0002/a"];
        foreach (string name in Enumerable.Reverse(names))
        {
            store.Write(name, "x"u8);
        }

        Assert.Equal(names, store.Names());
        Assert.Equal(names[1..], store.Names("hist"));
        Assert.Equal(names[1..4], store.Names("history-0001/"));
        Assert.Equal(names[1..3], store.Names("history-0001/a"));
        Assert.Empty(store.Names("history-0009/"));
        Assert.Equal(["README", "history-0001", "history-0002"], store.ListTop());
        Assert.Throws<FileNotFoundException>(() => store.Open("history-0009/a"));
        store.Delete("history-0002/a");
        store.Delete("history-0002/a");
        Assert.Equal(names[..4], store.Names());
    }

    private static void CheckFile(IBackupStore store, string name, byte[] content)
    {
        using (AtomicFileWriter discarded = store.Create(name))
        {
            discarded.Write(content);
            Assert.Empty(store.Names(name));
        }

        Assert.Throws<FileNotFoundException>(() => store.Open(name));
        store.Write(name, content);
        Assert.Contains("already exists", Assert.Throws<IOException>(() => store.Write(name, [1, .. content])).Message);
        Assert.True(store.Read(name).AsSpan().SequenceEqual(content));
        store.Delete(name);
    }
}
