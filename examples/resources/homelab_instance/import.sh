# Import a machine by its name. The next plan takes the other attributes from the configuration.
tofu import 'homelab_instance.node["attic"]' attic
