using Quorate.Backup.Stores;

namespace Quorate.Tests.Support;

/// <summary>Helpers that read and write whole files of a backup store.</summary>
internal static class StoreExtensions
{
    public static void Write(this IBackupStore store, string name, ReadOnlySpan<byte> content)
    {
        using AtomicFileWriter file = store.Create(name);
        file.Write(content);
        file.Complete();
    }

    public static byte[] Read(this IBackupStore store, string name)
    {
        using Stream file = store.Open(name);
        var content = new MemoryStream();
        file.CopyTo(content);
        return content.ToArray();
    }

    public static string[] Names(this IBackupStore store, string prefix = "") =>
        [.. store.List(prefix).Select(file => file.Name)];

    /// <summary>Returns incompressible bytes. The same length always gives the same bytes.</summary>
    public static byte[] RandomBytes(int length)
    {
        var bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }
}
