namespace Quorate.Fuzzing.Engine;

/// <summary>
/// The inputs that are stored in the repository, one per line in Base64: those that once found a bug, and those that produce an
/// outcome that no other input does.
/// </summary>
internal static class Corpus
{
    public static IEnumerable<byte[]> Read(string target)
    {
        string path = Path.Combine(AppContext.BaseDirectory, "Corpus", target + ".txt");
        return File.Exists(path) ? File.ReadLines(path).Where(line => line.Length > 0 && line[0] != '#')
            .Select(Convert.FromBase64String) : [];
    }

    public static void Append(string directory, string target, IEnumerable<byte[]> inputs) =>
        File.AppendAllLines(Path.Combine(directory, target + ".txt"), inputs.Select(Convert.ToBase64String));
}
