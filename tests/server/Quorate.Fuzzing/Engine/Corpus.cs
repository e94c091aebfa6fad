namespace Quorate.Fuzzing.Engine;

/// <summary>
/// The fuzzing inputs that are stored in the repository, one per line in Base64. Each input either once found a bug, or produces
/// an outcome that no other input produces.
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
