namespace Quorate.Fuzzing.Engine;

/// <summary>
/// Inputs that are kept with the source, one a line in Base64: findings of the past, and inputs with outcomes that others do not
/// have.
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
